package example;

import java.time.Duration;
import java.util.List;
import java.util.stream.Collectors;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.cloud.client.discovery.DiscoveryClient;
import org.springframework.cloud.context.config.annotation.RefreshScope;
import org.springframework.core.env.Environment;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.RestController;

/** Serves what Spring Cloud Consul has read from the agent. All its settings come from the manual. */
@SpringBootApplication
public class Web {
    public static void main(String[] args) {
        SpringApplication.run(Web.class, args);
    }

    /** The properties under "orders", which lictor apply writes. */
    public record Orders(Duration timeout, Duration idle, String version, List<String> hosts, List<Route> routes) {}

    public record Route(String id, List<String> methods) {}

    /** Spring creates this controller again after each change of the configuration. */
    @RefreshScope
    @RestController
    static class Controller {
        private final String greeting;
        private final DiscoveryClient discovery;
        private final Environment environment;

        Controller(@Value("${greeting:}") String greeting, DiscoveryClient discovery, Environment environment) {
            this.greeting = greeting;
            this.discovery = discovery;
            this.environment = environment;
        }

        @GetMapping("/greeting")
        public String greeting() {
            return greeting;
        }

        @GetMapping("/orders")
        public String orders() {
            return Binder.get(environment).bindOrCreate("orders", Orders.class).toString();
        }

        /** Returns the sorted addresses of a service's passing instances, separated by spaces. */
        @GetMapping("/instances/{service}")
        public String instances(@PathVariable("service") String service) {
            return discovery.getInstances(service).stream().map(i -> i.getHost() + ":" + i.getPort()).sorted().collect(Collectors.joining(" "));
        }
    }
}
