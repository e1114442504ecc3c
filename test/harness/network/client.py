"""python client.py sentinel|cluster HOST,... KEY... writes the keys in rounds, and prints when each successful round began."""

import sys
import time

from redis import RedisCluster, RedisError, Sentinel
from redis.backoff import NoBackoff
from redis.cluster import ClusterNode
from redis.retry import Retry

mode, hosts, keys = sys.argv[1], sys.argv[2].split(","), sys.argv[3:]
tls = dict(ssl=True, ssl_ca_certs="ca.pem", ssl_certfile="client.pem", ssl_keyfile="client.key")
options = dict(socket_timeout=3, socket_connect_timeout=1, retry=Retry(NoBackoff(), 0), **tls)

if mode == "sentinel":
    redis = Sentinel([(host, 6379) for host in hosts], sentinel_kwargs=options, **options).master_for("mymaster")
else:
    redis = RedisCluster(startup_nodes=[ClusterNode(host, 7379) for host in hosts], **options)

while True:
    began_ms = time.time() * 1000
    try:
        for key in keys:
            redis.set(key, 1)
        print(began_ms, flush=True)
    except RedisError as error:
        print(f"redis-py, {mode}: {error}", file=sys.stderr)
    time.sleep(0.2)
