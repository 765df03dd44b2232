import java.nio.file.Files;
import java.nio.file.Path;
import org.openapitools.client.ApiClient;
import org.openapitools.client.api.KeyValueStoreApi;

/** Writes a key with a lock's flags through a client from OpenAPI Generator. */
public final class Main {
    private Main() {}

    public static void main(String[] args) throws Exception {
        var value = Files.writeString(Path.of("value"), "ahoy").toFile();
        new KeyValueStoreApi(new ApiClient()).putKvByKey("hello/greeting", value, 0x2ddccbc058a50c18L, null, null, null, null, null, null);
        System.exit(0); // the client's idle threads would delay the exit
    }
}
