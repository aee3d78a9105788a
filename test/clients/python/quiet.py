"""Watches ConfigMaps, for test/edge/quiet-clients.slow.ts. usage: quiet.py RESOURCE-VERSION TIMEOUT-SECONDS"""

import functools
import sys

from kubernetes import client, config, watch

config.load_kube_config()
list_maps = client.CoreV1Api().list_namespaced_config_map


@functools.wraps(list_maps)
def open_watch(*args, **options):
    response = list_maps(*args, **options)
    print("open", flush=True)
    return response


for event in watch.Watch().stream(open_watch, "default", resource_version=sys.argv[1], timeout_seconds=int(sys.argv[2])):
    print(event["type"], event["object"].metadata.name, flush=True)
print("end")
