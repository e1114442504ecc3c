import { expect, test } from "vitest";
import { ProxiedSite, ProxyScenario } from "../testing/proxy-scenario.ts";

const CREATE = "FT.CREATE i PREFIX 1 d: SCHEMA t TAG";
const EXISTS = "-Index already exists";

function start() {
  const run = new ProxyScenario(new ProxiedSite(3));
  const client = run.connect();
  client.ask("PING");
  return { run, site: run.site, client };
}

test("a creation and a drop whose replies are lost run once, and get their own replies", () => {
  const { run, site, client } = start();
  site.loseReply("EXEC", () => client.send(CREATE));
  run.killNode();
  expect([...client.take(1), ...client.ask(CREATE, "FT._LIST")]).toEqual(["OK", EXISTS, "[i]"]);
  site.loseReply("EXEC", () => client.send("FT.DROPINDEX i")).break();
  expect([...client.take(1), ...client.ask("FT.DROPINDEX i")]).toEqual(["OK", "-Unknown Index name"]);
});

test("an alteration and changes of aliases whose replies are lost run once", () => {
  const { site, client } = start();
  client.ask(CREATE);
  for (const line of ["FT.ALIASADD a i", "FT.ALTER a SCHEMA ADD u TAG", "FT.ALIASDEL a"]) {
    site.loseReply("EXEC", () => client.send(line)).break();
    expect([...client.take(1), ...client.ask(line)]).toEqual(["OK", expect.stringMatching(/^-(Alias|Duplicate)/)]);
  }
});

test("a late attempt does not bring a dropped index back", () => {
  const { run, site, client } = start();
  const zombie = site.wires.at(-1)!;
  site.before("EXEC", (wire) => {
    wire.delayed = [];
  });
  client.send(CREATE);
  site.waitUntil("the attempt", () => zombie.delayed !== undefined);
  zombie.break();
  expect([...client.take(1), ...client.ask("FT.DROPINDEX i")]).toEqual(["OK", "OK"]);
  zombie.deliver();
  run.runFor(500);
  expect(client.ask("FT._LIST")).toEqual(["[]"]);
});

test("creations of an existing index need only a read, and other errors reach the client", () => {
  const { site, client } = start();
  expect(client.ask(CREATE, CREATE)).toEqual(["OK", EXISTS]);
  const wire = site.wires.at(-1)!;
  wire.sent = "";
  expect(client.ask(CREATE, CREATE, CREATE)).toEqual([EXISTS, EXISTS, EXISTS]);
  expect(wire.sent).not.toContain("FT.CREATE");
  const invalid = "FT.CREATE j SCHEMA t NONSENSE";
  expect(client.ask(invalid)).toEqual(site.direct().ask(invalid));
  expect(client.ask("MULTI", "FT.DROPINDEX i", "EXEC")[1]).toMatch(/not allowed inside a transaction/);
  expect(client.ask("MULTI", "FLUSHDB", "EXEC", "FT._LIST")).toEqual(["OK", "QUEUED", "[OK]", "[]"]);
});
