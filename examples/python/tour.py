"""Demonstrates the sherd.v1 API, including a counter that stays exact while nodes fail.

    ./generate.sh && .venv/bin/python tour.py 127.0.0.1:7000 127.0.0.1:7001 127.0.0.1:7002
"""

import json
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import grpc
from google.rpc import error_details_pb2
from grpc_status import rpc_status

import sherd_pb2 as sherd
from sherd_pb2_grpc import ClusterStub, StoreStub

# Calls are balanced round-robin. The library retries Get on UNAVAILABLE, and the other calls use `retry`.
SERVICE_CONFIG = {
    "loadBalancingConfig": [{"round_robin": {}}],
    "methodConfig": [
        {
            "name": [{"service": "sherd.v1.Store", "method": "Get"}],
            "retryPolicy": {
                "maxAttempts": 5,
                "initialBackoff": "0.2s",
                "maxBackoff": "2s",
                "backoffMultiplier": 2,
                "retryableStatusCodes": ["UNAVAILABLE"],
            },
        }
    ],
}
# Statuses that leave the outcome of a write unknown.
IN_DOUBT = {grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.UNKNOWN, grpc.StatusCode.DEADLINE_EXCEEDED}
SECONDS = 60
PAUSE = 0.1  # The delay before a retry, in seconds.
INCREMENTS = 1000


def connect(addresses: list[str]) -> grpc.Channel:
    """Balances calls over these nodes, given as IPv4 addresses with ports. Any subset of the cluster is enough."""
    return grpc.insecure_channel(
        "ipv4:" + ",".join(addresses),
        options=[
            ("grpc.service_config", json.dumps(SERVICE_CONFIG)),
            ("grpc.max_receive_message_length", 9 << 20),
        ],
    )


def reason(error: grpc.RpcError) -> str:
    """Returns the Redis error prefix of a failed call, such as WRONGTYPE, or an empty string."""
    info = error_details_pb2.ErrorInfo()
    status = rpc_status.from_call(error)
    for detail in status.details if status else ():
        detail.Unpack(info)
    return info.reason


def retry(call, argument, seconds: float = SECONDS):
    """Repeats a call while its outcome is unknown, until `seconds` have passed. The call must be safe to repeat."""
    deadline = time.monotonic() + seconds
    while True:
        try:
            return call(argument, timeout=max(0.001, deadline - time.monotonic()))
        except grpc.RpcError as error:
            if error.code() not in IN_DOUBT or time.monotonic() + PAUSE > deadline:
                raise
        time.sleep(PAUSE)


class Session:
    """Gives each write a sequence number, so that it takes effect once however often it is retried. Thread-safe."""

    WINDOW = 1024  # The maximum span of sequence numbers in use.

    def __init__(self, store: StoreStub):
        self._store = store
        self._token = retry(store.OpenSession, sherd.OpenSessionRequest()).session
        self._answered = threading.Condition()
        self._last = 0
        self._open: set[int] = set()

    def write(self, method, request, seconds: float = SECONDS):
        """Returns the reply. Retries on UNKNOWN, UNAVAILABLE and DEADLINE_EXCEEDED until `seconds` have passed."""
        request.once.CopyFrom(self._begin())
        try:
            return retry(method, request, seconds)
        finally:
            self._end(request.once.number)

    def close(self) -> None:
        retry(self._store.CloseSession, sherd.CloseSessionRequest(session=self._token))

    def _begin(self) -> sherd.Once:
        with self._answered:
            self._answered.wait_for(lambda: self._last + 1 - self._oldest() < self.WINDOW)
            self._last += 1
            self._open.add(self._last)
            return sherd.Once(session=self._token, number=self._last, done_below=self._oldest())

    def _end(self, number: int) -> None:
        with self._answered:
            self._open.remove(number)
            self._answered.notify_all()

    def _oldest(self) -> int:
        return min(self._open, default=self._last + 1)


def read_values(store: StoreStub, timeout: float) -> dict[bytes, bytes]:
    """Scans the keys with a prefix, and reads their values with one Batch call per page."""
    values = {}
    for page in store.Scan(sherd.ScanRequest(prefix=b"python:"), timeout=timeout):
        gets = [sherd.Operation(get=sherd.GetRequest(key=key)) for key in page.keys]
        reply = store.Batch(sherd.BatchRequest(operations=gets), timeout=timeout)
        for operation, result in zip(gets, reply.results):
            # Each operation can fail by itself. A separate call retries it, and raises an error that lasts.
            read = store.Get(operation.get, timeout=timeout) if result.HasField("error") else result.get
            if read.found:
                values[operation.get.key] = read.value
    return values


def read_map(cluster: ClusterStub, timeout: float):
    """Returns the first map that Watch sends. Watch sends another map after each change."""
    maps = cluster.Watch(sherd.WatchRequest(), timeout=timeout)
    try:
        return next(maps)
    finally:
        maps.cancel()


def tour(channel: grpc.Channel) -> None:
    store = StoreStub(channel)
    session = Session(store)

    def increment(key: bytes) -> int:
        return session.write(store.Increment, sherd.IncrementRequest(key=key, by=1)).value

    greeting = b"python:greeting"
    session.write(store.Put, sherd.PutRequest(key=greeting, value=b"hello", ttl_ms=60_000))
    print("greeting:", store.Get(sherd.GetRequest(key=greeting), timeout=SECONDS).value.decode())
    try:
        increment(greeting)
    except grpc.RpcError as error:
        print("incrementing text fails:", error.code().name, reason(error), error.details())

    # Each increment is applied once, even if nodes fail meanwhile.
    with ThreadPoolExecutor(10) as threads:
        list(threads.map(increment, [b"python:count"] * INCREMENTS))

    # A stream ends with its node, so a retry starts it again.
    for key, value in retry(read_values, store).items():
        print(key.decode(), "=", value.decode())
    for shard in retry(read_map, ClusterStub(channel)).shards:
        print(f"shard {shard.id} is led by {shard.leader}")
    session.close()


if __name__ == "__main__":
    with connect(sys.argv[1:]) as connected:
        tour(connected)
