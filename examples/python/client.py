"""A small client for sherd's KVStore gRPC service. `./generate.sh` generates the stubs that it imports.

    with Client(["127.0.0.1:7000", "127.0.0.1:7001"]) as store:
        store.put("greeting", "hello")
        store.get("greeting")   # "hello"; None if the key does not exist
        store.delete("greeting")
"""

import threading
import time

import grpc

import kvstore_pb2
import kvstore_pb2_grpc

# By default gRPC receives at most 4 MiB, but a value can be 128 MiB long.
MESSAGE_BYTES_MAX = 129 * 1024 * 1024
# How long to wait for a connection to one node before trying the next, in seconds.
CONNECT_SECONDS = 1.0


class StoreError(Exception):
    """The call failed. A write that failed in this way did not take effect and will not."""


class Unavailable(StoreError):
    """No node accepted the call, so it had no effect."""


class Indeterminate(Exception):
    """A write whose outcome is unknown: it may have taken effect, or still may. Read the key to find out.

    This is not a StoreError, so that code that retries failed writes does not retry these by accident.
    """


class _Node:
    """One address and its connection."""

    def __init__(self, address: str):
        self.address = address
        self._channel = grpc.insecure_channel(
            address,
            options=[
                ("grpc.max_receive_message_length", MESSAGE_BYTES_MAX),
                # Reconnect quickly after a node restarts. By default, gRPC backs off for up to two minutes.
                ("grpc.max_reconnect_backoff_ms", 1000),
            ],
        )
        self.stub = kvstore_pb2_grpc.KVStoreStub(self._channel)
        self._connected = False
        self._channel.subscribe(self._changed)

    def _changed(self, state: grpc.ChannelConnectivity) -> None:
        self._connected = state is grpc.ChannelConnectivity.READY

    def connect(self, seconds: float) -> bool:
        """Returns False if there is no connection. Nothing was sent then, so a write can go to another node."""
        if self._connected:
            return True
        ready = grpc.channel_ready_future(self._channel)
        try:
            ready.result(timeout=seconds)
            return True
        except grpc.FutureTimeoutError:
            return False
        finally:
            ready.cancel()

    def close(self) -> None:
        self._channel.unsubscribe(self._changed)
        self._channel.close()


class Client:
    """Uses one node, and fails over to the next of `addresses` when it is unavailable. Any node serves any key.

    `seconds` is the timeout of each call, including failover. The client is thread-safe.
    """

    def __init__(self, addresses: list[str], seconds: float = 5.0):
        if not addresses:
            raise ValueError("addresses must contain at least one address, such as 127.0.0.1:7000")
        self._nodes = [_Node(address) for address in addresses]
        self._seconds = seconds
        self._lock = threading.Lock()
        self._preferred = 0

    def get(self, key: str) -> str | None:
        """Returns the value, or None if the key does not exist. A failure raises StoreError."""
        reply = self._call("Get", kvstore_pb2.String(Data=key), is_write=False)
        if not reply.Success:
            raise StoreError(_text(reply.Data))
        return reply.Data if reply.Exists else None

    def put(self, key: str, value: str) -> None:
        """Returns when the write is on disk on a quorum of replicas. Raises StoreError or Indeterminate."""
        self._write("Put", kvstore_pb2.KeyValuePair(Key=key, Value=value))

    def delete(self, key: str) -> None:
        """Deletes a key, and succeeds even if it does not exist. Raises StoreError or Indeterminate."""
        self._write("Delete", kvstore_pb2.String(Data=key))

    def close(self) -> None:
        for node in self._nodes:
            node.close()

    def __enter__(self) -> "Client":
        return self

    def __exit__(self, *_) -> None:
        self.close()

    def _write(self, method: str, request) -> None:
        reply = self._call(method, request, is_write=True)
        if reply.Success:
            return
        text = _text(reply.Error)
        raise Indeterminate(text) if text.startswith("INDETERMINATE") else StoreError(text)

    def _call(self, method: str, request, is_write: bool):
        deadline = time.monotonic() + self._seconds
        failures = []
        for node in self._in_order():
            left = deadline - time.monotonic()
            if left <= 0 or not node.connect(min(CONNECT_SECONDS, left)):
                failures.append(f"{node.address}: no connection")
                continue
            try:
                reply = getattr(node.stub, method)(request, timeout=max(0.001, deadline - time.monotonic()))
            except grpc.RpcError as error:
                if not _may_fail_over(error, is_write):
                    raise _failure(node, error, is_write) from error
                failures.append(f"{node.address}: {error.code().name} {error.details()}")
                continue
            with self._lock:
                self._preferred = self._nodes.index(node)
            return reply
        raise Unavailable("; ".join(failures))

    def _in_order(self) -> list[_Node]:
        """Returns the nodes in failover order, starting with the one that replied last."""
        with self._lock:
            at = self._preferred
        return self._nodes[at:] + self._nodes[:at]


def _may_fail_over(error: grpc.RpcError, is_write: bool) -> bool:
    """Returns whether the call is safe to retry on the next node: it had no effect, or it is a read."""
    if error.code() is grpc.StatusCode.UNAVAILABLE:
        # The connection broke during the call. A write may have arrived before it did.
        return not is_write
    # The node was overloaded and did not start the call, or the reply to a read was too large.
    return error.code() is grpc.StatusCode.RESOURCE_EXHAUSTED


def _failure(node: _Node, error: grpc.RpcError, is_write: bool) -> Exception:
    text = f"{node.address}: {error.code().name} {error.details()}"
    return Indeterminate(text) if is_write else StoreError(text)


def _text(error: str) -> str:
    return error.removeprefix("ERROR: ")
