import { expect, test } from "vitest";
import { groupId, LARGE_REQUEST_LIMITS, LEVEL_2, latin1Bytes, nodeId } from "../../base/index.ts";
import { ReplyMemory } from "../../execution/admission/index.ts";
import { array, commandByName, commandByOpcode, type Reply, slotOfKey } from "../../execution/commands/index.ts";
import { decodeMessage } from "../messages/index.ts";
import type { Request } from "../replica/index.ts";
import type { RoutingDependencies } from "./dependencies.ts";
import { Routing } from "./routing.ts";

const sessionHeader = { session: 1, sequence: 1, ackedBelow: 1 };

test.each([
  { name: "get", sessionHeader: undefined, kind: "ERR" },
  { name: "incr", sessionHeader, kind: "SESSIONACKED" },
])("below level 3, a reply to $name whose statuses exceed a frame is replaced by $kind", (command) => {
  const [group, key] = [groupId(1), latin1Bytes("k")];
  const statuses = array(new Array<Reply>(40).fill({ type: "simple", text: "s".repeat(1024 * 1024) }));
  const submit = (request: Request): void => request.complete(statuses);
  const requests = { canSubmit: true, submitRead: submit, submitWrite: submit };
  const sent: Uint8Array[] = [];
  const dependencies = {
    env: { monotonicMs: () => 0, requestIteration: () => {} },
    links: { queuedBytes: () => 0, send: (_: unknown, bytes: Uint8Array) => sent.push(bytes.slice()) },
    map: { current: {}, shardOf: () => group },
    replicas: new Map([[group, { leads: true, stateMachine: { level: LEVEL_2, applied: {} }, requests }]]),
    clock: { isKnown: true, noteLowerings() {}, mayStepAhead: () => false },
    eligibility: {},
    fullDiskHandover: { holdsWrites: () => false },
    traffic: { countForwarded: () => {} },
    largeRequests: LARGE_REQUEST_LIMITS,
    sessionIdleMs: Number.POSITIVE_INFINITY,
    admission: { replies: new ReplyMemory() },
    coordinator: { handles: () => false },
  } as unknown as RoutingDependencies;
  const { opcode } = commandByName(latin1Bytes(command.name))!;
  const forward = { id: 1, group, opcode, slot: slotOfKey(key), sessionHeader: command.sessionHeader, args: [key] };
  new Routing(dependencies, commandByOpcode, { log: () => {} }).onForward(nodeId("b".repeat(40)), forward);
  expect(sent.map(({ length }) => length < 1_000)).toEqual([true]);
  expect(JSON.stringify(decodeMessage(sent[0]!))).toContain("the command has run, but its reply exceeds");
  expect(JSON.stringify(decodeMessage(sent[0]!))).toContain(`"kind":"${command.kind}"`);
});
