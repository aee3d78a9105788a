import com.google.gson.reflect.TypeToken;
import io.kubernetes.client.openapi.ApiClient;
import io.kubernetes.client.openapi.apis.CoreV1Api;
import io.kubernetes.client.openapi.models.V1ConfigMap;
import io.kubernetes.client.util.Config;
import io.kubernetes.client.util.Watch;

/** Watches ConfigMaps, for test/edge/quiet-clients.slow.ts. usage: Quiet RESOURCE-VERSION TIMEOUT-SECONDS */
public class Quiet {
  public static void main(String[] args) throws Exception {
    ApiClient client = Config.defaultClient().setReadTimeout(0);
    var request = new CoreV1Api(client).listNamespacedConfigMap("default").watch(true);
    var call = request.resourceVersion(args[0]).timeoutSeconds(Integer.valueOf(args[1])).buildCall(null);
    var type = new TypeToken<Watch.Response<V1ConfigMap>>() {}.getType();
    try (Watch<V1ConfigMap> watch = Watch.createWatch(client, call, type)) {
      System.out.println("open");
      for (var event : watch) System.out.println(event.type + " " + event.object.getMetadata().getName());
    }
    System.out.println("end");
    System.exit(0);
  }
}
