import { expect, test } from "vitest";
import { ByteWriter, nodeId } from "../base/index.ts";
import { Challenge } from "./challenge.ts";
import { MalformedPeerBytes } from "./codec.ts";
import { hex, testEnv } from "./testing/cluster.ts";

const BODY = Uint8Array.of(1, 2, 3);
let draws = 0;
const draw = (): number => {
  draws += 1;
  return draws;
};

function side(name: string, keys: readonly string[]): Challenge {
  const keyring = { self: nodeId(hex(name)), opensWithChallenge: true, keysFor: () => keys };
  return new Challenge(
    testEnv(draw, () => {}),
    keyring,
  );
}

/** `edit` may change the dialer's challenge on its way. */
function exchange(edit: (opening: Uint8Array) => void = () => {}): { dialer: Challenge; acceptor: Challenge } {
  const [dialer, acceptor] = [side("a", ["mine", "shared"]), side("b", ["theirs", "shared"])];
  const opening = dialer.open({ host: "hostB", port: 1 }).slice();
  edit(opening);
  dialer.onReply(acceptor.answer(opening));
  return { dialer, acceptor };
}

function signed(by: Challenge): Uint8Array {
  const out = new ByteWriter();
  by.writeSigned(out, (body) => body.bytes(BODY));
  return out.copy();
}

test("both sides find the key that they share", () => {
  const { dialer, acceptor } = exchange();
  expect(acceptor.proof).toBeUndefined();
  expect(acceptor.verify(signed(dialer))).toEqual(BODY);
  expect(dialer.verify(signed(acceptor))).toEqual(BODY);
  expect(dialer.proof).toMatchObject({ key: "shared", peer: hex("b") });
  expect(acceptor.proof).toMatchObject({ key: "shared", peer: hex("a"), dialed: { host: "hostB", port: 1 } });
});

test("a signature is void in another exchange, in the other direction, and if it is left out", () => {
  const { dialer } = exchange();
  expect(() => exchange().acceptor.verify(signed(dialer))).toThrow(MalformedPeerBytes);
  expect(() => dialer.verify(signed(dialer))).toThrow(MalformedPeerBytes);
  expect(() => dialer.verify(BODY)).toThrow(MalformedPeerBytes);
});

test("a signature covers every byte of its frame", () => {
  const { dialer, acceptor } = exchange();
  const frame = signed(dialer);
  for (let at = 1; at < frame.length; at += 1) {
    const changed = frame.map((byte, index) => (index === at ? byte ^ 1 : byte));
    expect(() => acceptor.verify(changed)).toThrow(MalformedPeerBytes);
  }
});

test.each([
  ["nonce", 1],
  ["id", 33],
  ["purpose", 53],
  ["host", 55],
  ["port", 60],
])("a challenge whose %s was changed gives no proof", (_, at) => {
  const { dialer } = exchange((opening) => opening.fill((opening[at] as number) ^ 1, at, at + 1));
  expect(dialer.proof).toBeUndefined();
});
