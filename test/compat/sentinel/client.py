"""python client.py HOST:PORT... writes numbered keys with redis-py, and prints the name of each acknowledged one."""

import itertools
import os
import sys
import time

from redis import RedisError, Sentinel

addresses = [(host, int(port)) for host, port in (address.split(":") for address in sys.argv[1:])]
redis = Sentinel(addresses, min_other_sentinels=2).master_for("mymaster", password=os.environ.get("PASSWORD"))

for number in itertools.count(1):
    try:
        redis.set(f"written:{number}", 1)
        print(f"written:{number}", flush=True)
    except RedisError as error:
        print(error, file=sys.stderr)
    time.sleep(0.02)
