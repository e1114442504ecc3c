"""A graph that waits for an approval, with LangGraph's savers."""

import asyncio
import operator
import time
from typing import Annotated, TypedDict

from langgraph.checkpoint.redis import AsyncRedisSaver, AsyncShallowRedisSaver, RedisSaver, ShallowRedisSaver
from langgraph.graph import START, StateGraph
from langgraph.types import Command, interrupt

# The log after two inputs, of which the second awaits its approval, and the history that leads to it, newest first.
LOG = ["first", "draft", "yes", "second", "draft"]
HISTORY = [(step, LOG[:length]) for step, length in enumerate([0, 1, 2, 3, 3, 4, 5], -1)][::-1]


class State(TypedDict):
    log: Annotated[list, operator.add]


def graph_with(saver):
    builder = StateGraph(State)
    builder.add_node("draft", lambda state: {"log": ["draft"]})
    builder.add_node("approve", lambda state: {"log": [interrupt("send it?")]})
    return builder.add_edge(START, "draft").add_edge("draft", "approve").compile(checkpointer=saver)


def thread_of(key):
    return {"configurable": {"thread_id": key}}


def expect(key, found, expected):
    assert found == expected, f"{key}: {found} instead of {expected}"


class Job:
    def __init__(self, kind, url, expected_history, **options):
        self.expected_history = expected_history
        self.saver = self.open(kind, url, options)
        self.graph = graph_with(self.saver)

    def open(self, kind, url, options):
        saver = kind(url, **options)
        saver.setup()
        return saver

    def call(self, target, method, *args):
        return getattr(target, method)(*args)

    def states(self, key, where):
        return self.graph.get_state_history(thread_of(key), filter=where)

    def history(self, key, **where):
        return [(state.metadata["step"], state.values["log"]) for state in self.states(key, where)]

    def invoke(self, key, given, log):
        expect(key, self.call(self.graph, "invoke", given, thread_of(key))["log"], log)

    def write(self, key):
        self.invoke(key, {"log": ["first"]}, LOG[:2])
        self.invoke(key, Command(resume="yes"), LOG[:3])
        self.invoke(key, {"log": ["second"]}, LOG)
        self.invoke(f"{key}-deleted", {"log": ["first"]}, LOG[:2])
        self.call(self.saver, "delete_thread", f"{key}-deleted")

    def check(self, key):
        state = self.call(self.graph, "get_state", thread_of(key))
        expect(key, (state.values, state.next), ({"log": LOG}, ("approve",)))
        expect(key, self.history(key), self.expected_history)
        expect(key, self.history(key, source="loop", step=5), self.expected_history[:1])
        expect(key, self.history(f"{key}-deleted"), [])

    def finish(self, key):
        self.invoke(key, Command(resume="no"), [*LOG, "no"])
        self.call(self.saver, "delete_thread", key)
        expect(key, self.history(key), [])


class AsyncJob(Job):
    """Calls the asynchronous form of each method, on an event loop of its own."""

    def open(self, kind, url, options):
        async def opened():
            saver = kind(url, **options)
            await saver.asetup()
            return saver

        self.run = asyncio.new_event_loop().run_until_complete
        return self.run(opened())

    def call(self, target, method, *args):
        return self.run(getattr(target, f"a{method}")(*args))

    def states(self, key, where):
        async def listed():
            return [state async for state in self.graph.aget_state_history(thread_of(key), filter=where)]

        return self.run(listed())


def saver_jobs(url):
    return {
        "RedisSaver": Job(RedisSaver, url, HISTORY),
        "AsyncRedisSaver": AsyncJob(AsyncRedisSaver, url, HISTORY),
        "ShallowRedisSaver": Job(ShallowRedisSaver, url, HISTORY[:1]),
        # This saver lists a checkpoint without its values.
        "AsyncShallowRedisSaver": AsyncJob(AsyncShallowRedisSaver, url, [(5, [])]),
    }


def check_expiry(url, key):
    """Returns when the checkpoints of a thread with a TTL have left the index."""
    job = Job(RedisSaver, url, HISTORY, ttl={"default_ttl": 2 / 60})
    job.invoke(key, {"log": ["first"]}, LOG[:2])
    while job.history(key):
        time.sleep(0.1)
