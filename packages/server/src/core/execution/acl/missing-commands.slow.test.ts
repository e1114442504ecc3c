import fc from "fast-check";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { latin1, latin1Bytes } from "../../base/index.ts";
import { REDIS_8, RedisOracle, redis8Version, redisVersion, valkeyVersion } from "../commands/testing/redis.ts";
import { commandsOf, impliedDenials, parseAclFile, parseUser } from "./index.ts";
import { rulesOf, testSecrets } from "./testing/rules.ts";

const allowedBy = (rules: string): string[] => [...parseUser({ name: "u", rules }).commands].map(({ name }) => name);

for (const [program, version] of [
  ["redis-server", redisVersion()],
  [REDIS_8, redis8Version()],
  ["valkey-server", valkeyVersion()],
]) {
  if (version === undefined) console.warn(`SKIPPED: the users that ${program} saves; it is not on this machine`);

  describe.skipIf(version === undefined)(`the users of ${program}`, () => {
    let server: RedisOracle;
    let commands: string[];
    let categories: string[];
    const list = async (...args: string[]) => ((await server.value(args)) as Uint8Array[]).map((item) => latin1(item));
    beforeAll(async () => {
      server = await RedisOracle.start(program);
      commands = (await list("COMMAND", "LIST")).map((name) => name.toLowerCase());
      categories = (await list("ACL", "CAT")).map((name) => `@${name}`);
    });
    afterAll(() => server.stop());

    /** Gives a user to the server, and loads ACL LIST, which has the lines of ACL SAVE. Returns the stored rules. */
    async function load(rules: string): Promise<string> {
      expect(await server.value(["ACL", "SETUSER", "u", "reset", ...rules.split(" ")]), rules).toBe("OK");
      const parsed = parseAclFile(latin1Bytes((await list("ACL", "LIST")).join("\n")), testSecrets);
      if ("problem" in parsed) throw new Error(`${rules}: ${parsed.problem}`);
      return parsed.users.find(({ name }) => name === "u")?.rules ?? "";
    }

    test("load with every command, subcommand and category", async () => {
      expect(commands.length).toBeGreaterThan(300);
      for (const name of [...commands, ...categories]) {
        await load(`+${name}`);
        await load(`+@all -${name}`);
        expect(rulesOf(`+@all -${name}`).split(" ")).toContain(`-${name}`);
      }
    });

    test("get nothing from selectors and first arguments", async () => {
      const rules = await load("on >pw ~a +get +debug|sleep +select|1 (~* &* +@all -psync) (%R~b +set)");
      expect(parseUser({ name: "u", rules })).toMatchObject({ enabled: true, keys: [{ text: "a" }], channels: [] });
      expect(allowedBy(rules)).toEqual(["get"]);
    });

    test("a category that sherd lacks has none of sherd's commands", async () => {
      for (const category of categories.filter((name) => commandsOf(name) === undefined)) {
        const members = await list("ACL", "CAT", category.slice(1));
        expect(members.filter((name) => commandsOf(name.toLowerCase()) !== undefined)).toEqual([]);
      }
    });

    test("only missing commands have equivalents, and only sherd has those", () => {
      for (const name of commands) {
        for (const denial of impliedDenials(`-${name}`)) {
          expect(commandsOf(name), name).toBeUndefined();
          expect(commandsOf(denial.slice(1)), denial).toBeDefined();
          expect(commands).not.toContain(denial.slice(1));
        }
      }
    });

    test("denying the server's administrative CLUSTER subcommands one by one also denies sherd's", async () => {
      const denials = (await list("ACL", "CAT", "admin"))
        .filter((name) => name.startsWith("cluster|"))
        .map((name) => `-${name}`);
      const allowed = allowedBy(await load(`+cluster ${denials.join(" ")}`));
      expect(allowed).toContain("cluster|slots");
      expect(
        commandsOf("@admin")
          ?.map(({ name }) => name)
          .filter((name) => allowed.includes(name)),
      ).toEqual([]);
    });
  });
}

test("the stored text has only words that release 0.6.0 parses, and spells out the equivalents", () => {
  expect(rulesOf("on ALLDBS +@all -PSYNC -@array (db=1 +get) +select|1")).toBe(
    "on resetchannels +@all -psync -sherd.snapshot -sherd.archive -@array",
  );
  expect(allowedBy("+@all -psync")).toEqual(allowedBy("+@all"));
});

test("a grant of a missing command allows nothing, and a later rule can allow an equivalent", () => {
  expect(allowedBy(rulesOf("+psync +shutdown +cluster|forget +@array"))).toEqual([]);
  expect(allowedBy(rulesOf("+@all -psync"))).not.toContain("sherd.snapshot|keys");
  expect(allowedBy(rulesOf("+@all -psync +sherd.snapshot"))).toContain("sherd.snapshot|keys");
});

test("property: loading the listed rules again gives the same rules", () => {
  const name = fc.constantFrom(
    ..."@all @admin psync save shutdown cluster cluster|forget cluster|remove-node sherd.snapshot sherd.snapshot|open".split(
      " ",
    ),
  );
  const rule = fc.tuple(fc.constantFrom("+", "-"), name).map((parts) => parts.join(""));
  fc.assert(
    fc.property(fc.array(rule, { minLength: 1, maxLength: 10 }), (given) => {
      const rules = rulesOf(given.join(" "));
      expect(rulesOf(rules)).toBe(rules);
    }),
  );
});

test.each([
  ...["-shutdwon", "-@aray", "-cluster|forgte", "+hotkeys|gte", "+selct|1", "-select|1", "+@read|a", "(+gte)"].map(
    (rule) => [rule, "Unknown command"],
  ),
  ["db=0,-1", "out of range"],
  ["db=1,", "Syntax error"],
  ["+@all (+get -flushall", "Unmatched parenthesis"],
  ["+@all (+get -flushall (+set)", "Syntax error"],
])("%s is refused", (rules, problem) => {
  expect(() => rulesOf(rules)).toThrow(problem);
});
