// A graph that waits for an approval, with LangGraph's savers.
import { deepEqual } from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { Annotation, Command, interrupt, START, StateGraph } from "@langchain/langgraph";
import { RedisSaver } from "@langchain/langgraph-checkpoint-redis";
import { ShallowRedisSaver } from "@langchain/langgraph-checkpoint-redis/shallow";

const State = Annotation.Root({ log: Annotation({ reducer: (log, more) => log.concat(more), default: () => [] }) });
/** The log after two inputs, of which the second awaits its approval, and the log's length at each step from -1 on. */
const LOG = ["first", "draft", "yes", "second", "draft"];
const LENGTHS = [0, 1, 2, 3, 3, 4, 5];

const graphWith = (checkpointer) =>
  new StateGraph(State)
    .addNode("draft", () => ({ log: ["draft"] }))
    .addNode("approve", () => ({ log: [interrupt("send it?")] }))
    .addEdge(START, "draft")
    .addEdge("draft", "approve")
    .compile({ checkpointer });

/**
 * On any server, the shallow saver loses checkpoints: its putWrites reads the document and writes it back, over that of
 * a concurrent put. So these calls take turns here.
 */
class SerialShallowSaver extends ShallowRedisSaver {
  #last = Promise.resolve();

  #inTurn(call) {
    this.#last = this.#last.then(call, call);
    return this.#last;
  }

  put(...args) {
    return this.#inTurn(() => super.put(...args));
  }

  putWrites(...args) {
    return this.#inTurn(() => super.putWrites(...args));
  }
}

const threadOf = (id) => ({ configurable: { thread_id: id } });

/** The saver sorts by milliseconds, in which checkpoints can be equal. */
async function historyOf(graph, id, filter) {
  const history = [];
  for await (const { metadata, values } of graph.getStateHistory(threadOf(id), { filter, limit: 100 }))
    history.push([metadata.step, values.log]);
  return history.sort(([one], [other]) => one - other);
}

function jobOf(saver, keepsHistory) {
  const graph = graphWith(saver);
  const whole = LENGTHS.map((length, at) => [at - 1, LOG.slice(0, length)]);
  const expectLog = async (id, input, log) => deepEqual([id, (await graph.invoke(input, threadOf(id))).log], [id, log]);
  return {
    async write(id) {
      await expectLog(id, { log: ["first"] }, LOG.slice(0, 2));
      await expectLog(id, new Command({ resume: "yes" }), LOG.slice(0, 3));
      await expectLog(id, { log: ["second"] }, LOG);
      await expectLog(`${id}-deleted`, { log: ["first"] }, LOG.slice(0, 2));
      await saver.deleteThread(`${id}-deleted`);
    },
    async check(id) {
      const { values, next } = await graph.getState(threadOf(id));
      deepEqual([id, values.log, next], [id, LOG, ["approve"]]);
      deepEqual([id, await historyOf(graph, id)], [id, keepsHistory ? whole : whole.slice(-1)]);
      deepEqual([id, await historyOf(graph, id, { source: "loop", step: 5 })], [id, whole.slice(-1)]);
      deepEqual([id, await historyOf(graph, `${id}-deleted`)], [id, []]);
    },
    async finish(id) {
      await expectLog(id, new Command({ resume: "no" }), [...LOG, "no"]);
      await saver.deleteThread(id);
      deepEqual([id, await historyOf(graph, id)], [id, []]);
    },
  };
}

export function saverJobs(client) {
  return {
    RedisSaver: jobOf(new RedisSaver(client), true),
    ShallowRedisSaver: jobOf(new SerialShallowSaver(client), false),
  };
}

/** Returns when the checkpoints of a thread with a TTL have left the index. */
export async function checkExpiry(url, id) {
  const saver = await RedisSaver.fromUrl(url, { defaultTTL: 2 / 60 });
  const graph = graphWith(saver);
  await graph.invoke({ log: ["first"] }, threadOf(id));
  while ((await historyOf(graph, id)).length > 0) await sleep(100);
  await saver.end();
}
