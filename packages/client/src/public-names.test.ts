/** Programs written against 0.2.0 must keep working, so every name that it exported is pinned here. */
import { expect, expectTypeOf, onTestFinished, test } from "vitest";
import * as api from "./index.ts";
import * as protocol from "./protocol/index.ts";
import { Scan } from "./scan.ts";
import { Subscription } from "./subscription.ts";
import { FakeStore } from "./testing/fake-store.ts";
import { Transaction } from "./transaction.ts";

const names = (list: string): string[] => list.split(/\s+/);

test("the values that 0.2.0 exported are still exported", () => {
  const main = `Aborted Busy Client ClientError ClusterConnections Conflict Denied Indeterminate PartialFailure Refused
    RespConnection RespError RespMap RespProtocolError RespPush SLOT_COUNT SessionLimit Timeout TooLarge Unavailable
    Unsupported addressName bytesCodec clientErrorCatalogue connect encodeCommand jsonCodec keySlot parseAddress
    parseClusterSlots textCodec`;
  expect(Object.keys(api)).toEqual(expect.arrayContaining(names(main)));
  const low =
    "CommandWriter RespError RespMap RespProtocolError RespPush RespReplyParser encodeCommand keySlot textSlot";
  expect(Object.keys(protocol)).toEqual(expect.arrayContaining(names(low)));
});

test.each([
  {
    type: api.Client,
    members: `as get put delete getMany putMany deleteMany increment compareAndSet putIfAbsent timeToLive expire
      transaction scan getStale command publish subscribe waiting room close destroy`,
  },
  { type: api.ClientError, members: "mayHaveHappened withOutcome" },
  { type: api.ClusterConnections, members: "routing redirected ranges send call callTogether refresh close destroy" },
  {
    type: api.RespConnection,
    members: "closed usable open inflight whenOpen send sendEncoded sendEncodedTogether call close destroy",
  },
  { type: api.RespError, members: "kind" },
  { type: Scan, members: "cursor bytes" },
  { type: Subscription, members: "next return close" },
  { type: Transaction, members: "get getBytes put delete increment key writes reads interruption connection end" },
  { type: protocol.CommandWriter, members: "encode" },
  { type: protocol.RespReplyParser, members: "push" },
])("$type.name still has its members of 0.2.0", ({ type, members }) => {
  expect(Object.getOwnPropertyNames(type.prototype)).toEqual(expect.arrayContaining(names(members)));
});

test("the error codes of 0.2.0 still exist", () => {
  const codes = `CONNECT HANDSHAKE LOST TIMEOUT PROTOCOL BUSY CLOSED REDIRECTS NO_SLOTS UNAVAILABLE DEADLINE
    INDETERMINATE CONFLICT TOO_LARGE SESSIONS DENIED REFUSED ABORTED UNSUPPORTED PARTIAL`;
  const expected = names(codes).map((code) => `SHERD_CLIENT_${code}`);
  expect(Object.keys(api.clientErrorCatalogue)).toEqual(expect.arrayContaining(expected));
});

test("the deprecated members behave like their replacements", async () => {
  const store = await FakeStore.start();
  onTestFinished(() => store.stop());
  const client = await api.connect({ addresses: store.addresses });
  onTestFinished(() => client.destroy());
  const reads = Promise.all([client.get("a"), client.get("b")]);
  expect([client.waiting, client.pendingCalls]).toEqual([2, 2]);
  await expect(client.room()).resolves.toBeUndefined();
  await reads;
  expect(client.waiting).toBe(0);
});

// `npm run types` checks the rest of this file: it fails if one of these types is missing.
export type TypesOfRelease = [
  api.Address,
  api.Attributes,
  api.CallEnd,
  api.CallOptions,
  api.ClientErrorCode,
  api.ClusterOptions,
  api.Codec<string>,
  api.CommandOptions,
  api.ConnectOptions,
  api.Hooks,
  api.Key,
  api.Message<string>,
  api.Outcome,
  api.PutOptions,
  api.RespConnectionOptions,
  api.RespValue,
  api.Scan,
  api.ScanOptions,
  api.SlotRange,
  api.StaleOptions,
  api.StaleValue<string>,
  api.SubscribeOptions,
  api.Subscription,
  api.Transaction<string>,
  protocol.RespValue,
];
expectTypeOf<api.Answer>().toEqualTypeOf<api.CommandResult>();
expectTypeOf<api.AnswerHandler>().toEqualTypeOf<api.ResultHandler>();
expectTypeOf<api.Ending>().toEqualTypeOf<api.TtlOptions>();
