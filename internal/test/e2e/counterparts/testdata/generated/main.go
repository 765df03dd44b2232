// This program does an application's usual tasks with a client from OpenAPI Generator, and prints the results, as main.py does.
package main

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"strings"
	"time"

	api "example/lictorapi"
)

type client struct {
	*api.APIClient
	ctx context.Context
}

func main() {
	token := map[string]api.APIKey{"TokenHeader": {Key: os.Getenv("CONSUL_HTTP_TOKEN")}}
	c := client{api.NewAPIClient(api.NewConfiguration()), context.WithValue(context.Background(), api.ContextAPIKeys, token)}
	c.registerAndDiscover()
	c.writeAndWatch()
	c.lock()
	c.saveAndRestore()
	c.writeBack()
}

func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}

// must returns the result of a request, or ends the program.
func must[T any](result T, response *http.Response, err error) T {
	if err != nil && response != nil {
		body, _ := io.ReadAll(response.Body)
		log.Panicf("%s: %v: %s", response.Request.URL, err, body)
	}
	check(err)
	return result
}

// put prepares the write of a key. The client takes the value as a file.
func (c client) put(key, value string) api.ApiPutKvByKeyRequest {
	file, err := os.CreateTemp("", "value")
	check(err)
	check(os.Remove(file.Name()))
	_, err = file.WriteAt([]byte(value), 0)
	check(err)
	return c.KeyValueStoreAPI.PutKvByKey(c.ctx, key).Body(file)
}

// get reads a key. It blocks until the key changes after index, unless that is 0.
func (c client) get(key string, index int64) (entry api.KVEntry, value string) {
	entry = (*must(c.KeyValueStoreAPI.GetKvByKey(c.ctx, key).Index(index).Wait("1m").Execute()).ArrayOfKVEntry)[0]
	decoded, err := base64.StdEncoding.DecodeString(entry.GetValue())
	check(err)
	return entry, string(decoded)
}

func (c client) registerAndDiscover() {
	_, err := c.AgentServicesAndChecksAPI.PutAgentServiceRegister(c.ctx).CatalogServiceDefinition(api.CatalogServiceDefinition{
		Name: api.PtrString("hello"), Address: api.PtrString("10.0.0.1"), Port: api.PtrInt64(8080),
		Check: &api.CatalogCheckDefinition{TTL: &api.PutAclTokenRequestExpirationTTL{String: api.PtrString("10m")}, Status: api.PtrString("passing")},
	}).Execute()
	check(err)
	for ; ; time.Sleep(100 * time.Millisecond) {
		if found := must(c.HealthAPI.GetHealthServiceByService(c.ctx, "hello").Passing("true").Execute()); len(found) > 0 {
			fmt.Println("discovered", found[0].Service.Get().GetAddress(), found[0].Service.Get().GetPort())
			return
		}
	}
}

func (c client) writeAndWatch() {
	fmt.Println("wrote", must(c.put("hello/greeting", "\x00\xffhello").Execute()))
	entry, value := c.get("hello/greeting", 0)
	fmt.Printf("read %x\n", value)
	watched := make(chan string)
	go func() {
		_, value := c.get("hello/greeting", entry.GetModifyIndex())
		watched <- value
	}()
	time.Sleep(500 * time.Millisecond) // a query that does not block returns the old value meanwhile
	must(c.put("hello/greeting", "ahoy").Execute())
	fmt.Println("watched", <-watched)
}

func (c client) lock() {
	create := c.SessionsAPI.PutSessionCreate(c.ctx).SessionRequest(api.SessionRequest{TTL: api.PtrString("10m")})
	holder, rival := must(create.Execute()).GetID(), must(create.Execute()).GetID()
	fmt.Println("lock delay", must(c.SessionsAPI.GetSessionInfoById(c.ctx, holder).Execute())[0].GetLockDelay())
	const flags = 0x2ddccbc058a50c18 // marks a lock for Consul's client
	fmt.Println("acquired", must(c.put("hello/leader", "holder").Acquire(holder).Flags(flags).Execute()),
		must(c.put("hello/leader", "rival").Acquire(rival).Flags(flags).Execute()))
	entry, _ := c.get("hello/leader", 0)
	fmt.Println("held", entry.GetSession() == holder, entry.GetFlags())
	fmt.Println("released", must(c.put("hello/leader", "holder").Release(holder).Flags(flags).Execute()))
}

func (c client) saveAndRestore() {
	snapshot := must(c.StatusAndSnapshotsAPI.GetSnapshot(c.ctx).Execute())
	defer os.Remove(snapshot.Name())
	must(c.put("hello/greeting", "after the snapshot").Execute())
	must(c.StatusAndSnapshotsAPI.PutSnapshot(c.ctx).Body(snapshot).Execute())
	_, value := c.get("hello/greeting", 0)
	fmt.Println("restored", value)
}

func (c client) writeBack() {
	node := must(c.CatalogAPI.GetCatalogNodeServicesByNode(c.ctx, "external").Execute())
	for _, service := range node.Services {
		request := api.CatalogRegister{Node: node.Node.Get().Node, SkipNodeUpdate: api.PtrBool(true), Service: *api.NewNullableCatalogInstance(&service)}
		fmt.Println("service", service.GetID(), must(c.CatalogAPI.PutCatalogRegister(c.ctx).CatalogRegister(request).Execute()))
	}

	// The request has another type than the response.
	token := must(c.ACLTokensPoliciesAndRolesAPI.GetAclTokenByAccessor(c.ctx, os.Getenv("ACCESSOR")).Execute()).ACLToken
	text, err := json.Marshal(token)
	check(err)
	var request api.PutAclTokenRequest
	check(json.Unmarshal(text, &request))
	written := must(c.ACLTokensPoliciesAndRolesAPI.PutAclTokenByAccessor(c.ctx, token.GetAccessorID()).PutAclTokenRequest(request).Execute())
	fmt.Println("token", written.GetDescription())

	for _, kind := range strings.Fields(os.Getenv("KINDS")) {
		for _, entry := range must(c.ConfigEntriesAPI.GetConfigByKind(c.ctx, kind).Execute()) {
			if entry.BoundApiGatewayEntry != nil {
				fmt.Println(kind, "is read-only")
			} else {
				fmt.Println(kind, must(c.ConfigEntriesAPI.PutConfig(c.ctx).ConfigEntry(entry).Execute()))
			}
		}
	}
}
