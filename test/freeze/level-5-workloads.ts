import { latin1 } from "../../packages/server/src/core/base/index.ts";
import { FINISH, Opcode } from "../../packages/server/src/core/execution/state-machine/index.ts";
import { parse } from "../../packages/server/src/core/replication/coordinator/testing/cluster.ts";
import { inScript, type Recorder } from "./recorder.ts";

const items = (count: number): string =>
  JSON.stringify(Array.from({ length: count }, (_, id) => ({ id, on: true, text: "x".repeat(200) })));

/** Documents that grow into chunks, are edited there, and shrink again. */
export function chunkedJson(recorder: Recorder): void {
  // These sizes lie on both sides of the limits of an indexed blob, of a blob, and of a document that is fetched whole.
  for (const count of [4, 6, 280, 290, 1_200]) {
    recorder.expect(["json.set", "d", "$", `{"a":${items(count)},"z":{}}`], "OK");
    for (const [at, line] of [
      "json.get d $.a[0] $.a[1].id $.a[-1] $.z",
      `json.arrinsert d $.a 2 ${items(60)}`,
      `json.strappend d $.a[1].text "${"y".repeat(20_000)}"`,
      "json.numincrby d $.a[*].id 1",
      "json.toggle d $.a[-2].on",
      'json.merge d $.z {"b":[1],"c":null}',
      "json.mset d $.z.c 1 d $.z.d 2 d $.a[0].id 3 d $.a[3].id 4",
      "json.objkeys d $.z",
      "memory usage d",
      "copy d copied replace",
      "json.del d $.a[?(@.id>200)]",
      "json.arrtrim d $.a 3 20",
      "json.clear copied $.a[2]",
      "json.get d",
    ].entries())
      recorder.log(at % 3 === 2 ? inScript(line.split(" ")) : line);
    const dump = recorder.log("dump copied");
    if (dump.type === "bulk") recorder.expect(["restore", "restored", "0", latin1(dump.bytes), "replace"], "OK");
    recorder.operation(Opcode.collectPages, []);
  }
}

/** Writes that meet the locks of a cross-shard batch. Their replies name the cause of the escalation. */
export function conflicts(recorder: Recorder): void {
  const { cluster } = recorder;
  cluster.submit(parse("mset a 1 b 2".split(" "))!, () => undefined);
  cluster.runUntilIdle(FINISH);
  recorder.expect("set a 3", "conflicts with another request");
  cluster.runUntilIdle();
}

/** Up to level 5, a large whole score ends in zeros, and a script can store that text. */
export function scores(recorder: Recorder): void {
  const store = "redis.call('set', 'text', cjson.encode(redis.call(unpack(ARGV))))";
  for (const score of ["1152921504606846976", "-4611686018427387904", "9223372036854775807", "1e21", "1.5e-6"]) {
    for (const line of ["zscore z m", "zincrby z 0 m", "zrange z 0 -1 withscores", "zscan z 0", "zpopmin z 1"]) {
      for (const command of [line, ["eval", store, "0", ...line.split(" ")]]) {
        recorder.log(`zadd z ${score} m`);
        recorder.log(command);
      }
    }
    recorder.log(["eval", `redis.call('set', 'text', ${score})`, "0"]);
  }
}
