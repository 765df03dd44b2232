package httpapi

import (
	"cmp"
	"net/http"
	"net/url"
	"strconv"

	"lictor/gossip"
	"lictor/internal/foundation/decoding"
)

// keyringHandler serves the gossip keyring at /v1/operator/keyring.
type keyringHandler struct{ *Server }

// list handles GET /v1/operator/keyring, with ?relay-factor and ?local-only.
func (h keyringHandler) list(w http.ResponseWriter, r *http.Request) (any, error) {
	args := gossip.KeyringRequest{Operation: gossip.ListKeys}
	if err := parseKeyringOptions(&args, parameters(r)); err != nil {
		return nil, err
	}
	return h.broadcast(r, &args)
}

func (h keyringHandler) broadcast(r *http.Request, args *gossip.KeyringRequest) ([]gossip.KeyringResponse, error) {
	hdr := rpcHeader(r)
	hdr.Datacenter = cmp.Or(hdr.Datacenter, h.Datacenter)
	return gossip.BroadcastKeyring(r.Context(), h.Caller, hdr, args)
}

// install handles POST /v1/operator/keyring.
func (h keyringHandler) install(w http.ResponseWriter, r *http.Request) (any, error) {
	return h.modify(w, r, gossip.InstallKey)
}

// use handles PUT /v1/operator/keyring.
func (h keyringHandler) use(w http.ResponseWriter, r *http.Request) (any, error) {
	return h.modify(w, r, gossip.UseKey)
}

// remove handles DELETE /v1/operator/keyring.
func (h keyringHandler) remove(w http.ResponseWriter, r *http.Request) (any, error) {
	return h.modify(w, r, gossip.RemoveKey)
}

// A keyringBody is the body of a request that changes the keyring.
type keyringBody struct{ Key string }

func (h keyringHandler) modify(w http.ResponseWriter, r *http.Request, op gossip.KeyringOperation) (any, error) {
	var body keyringBody
	if err := h.decodeRequest(r, &body); err != nil {
		return nil, err
	}
	args := gossip.KeyringRequest{Operation: op, Key: body.Key}
	if err := parseKeyringOptions(&args, parameters(r)); err != nil {
		return nil, err
	}
	if _, err := h.broadcast(r, &args); err != nil {
		return nil, err
	}
	w.Header()["Content-Type"] = jsonType
	return written, nil
}

func parseKeyringOptions(args *gossip.KeyringRequest, q url.Values) error {
	if text := q.Get("relay-factor"); text != "" {
		n, err := strconv.Atoi(text)
		if err != nil {
			return badRequest("Error parsing relay factor: " + decoding.Mismatch[int](text).Error())
		}
		if n < 0 || n > gossip.MaxRelayFactor {
			return badRequest("Invalid relay-factor: Relay factor must be in range: [0, " + strconv.Itoa(gossip.MaxRelayFactor) + "]")
		}
		args.RelayFactor = uint8(n)
	}
	if text := q.Get("local-only"); text != "" {
		local, err := strconv.ParseBool(text)
		if err != nil {
			return badRequest("Error parsing local-only: " + decoding.Mismatch[bool](text).Error())
		}
		if local && args.Operation != gossip.ListKeys {
			return badRequest("Invalid use of local-only: local-only can only be set for list requests")
		}
		args.LocalOnly = local
	}
	return nil
}
