/* Runs other test files again, and forces their requests onto each detour, and then onto all of them together. */
import { afterAll, beforeAll, beforeEach, describe, expect } from "vitest";
import { NEEDS_COORDINATOR } from "../../execution/commands/index.ts";
import type { Request } from "../../node/index.ts";
import { Connection } from "./connection.ts";
import { Connections } from "./connections.ts";
import { InFlightRequest, ReplyQueue, ShardOrder } from "./requests/index.ts";
import { FakeNode } from "./testing/fake-node.ts";

/** The files whose tests send requests and let the node answer at once, except for the slow ones with large values. */
const FILES = [
  "any-keys",
  "checks/database",
  "connection",
  "cross-shard",
  "handlers/client",
  "handlers/transfers",
  "scripts",
  "state/replica-waits",
  "transactions/absent-keys",
  "transactions/escalated-transactions",
  "transactions/transactions",
  "users-loading",
  "users",
  "../statistics/command-timer",
  "../tracking/tracking",
];

/** The beginnings of the names of tests that check where or how often requests are sent, which a detour changes. */
const TESTS_OF_ROUTES = [
  "a command goes to the coordinator only if",
  "WATCH reads each shard's versions there",
  "separate WATCHes and commands in one shard stay off",
  "SCRIPT LOAD and SCRIPT FLUSH also run on the coordinator",
  "with invalid arguments fail at EXEC, and do not involve",
  "a tracked read goes to the leader",
  "a read is not older than the versions that WATCH has read",
  "a command may use any slots of one shard",
  "the keys of several WATCHes are each looked up",
  "EXEC after WATCH of two absent keys",
];

/** Returns true if the request must take the detour now. */
type Divert = (request: Request) => request is InFlightRequest;

const undo: (() => unknown)[] = [];

/** Replaces a method until `undo` is run. `replacement` gets the original call, the object and the arguments. */
function intercept<Name extends string, Self extends Record<Name, (...args: never[]) => unknown>>(
  prototype: Self,
  name: Name,
  replacement: (original: () => ReturnType<Self[Name]>, self: Self, ...args: Parameters<Self[Name]>) => unknown,
): void {
  const method = prototype[name];
  function replaced(this: Self, ...args: Parameters<Self[Name]>): unknown {
    return replacement(() => method.apply(this, args) as ReturnType<Self[Name]>, this, ...args);
  }
  Object.assign(prototype, { [name]: replaced });
  undo.push(() => Object.assign(prototype, { [name]: method }));
}

const DETOURS: Record<string, (divert: Divert) => void> = {
  held: (divert) =>
    intercept(ShardOrder.prototype, "mayStart", (original, _, request) => original() && !divert(request)),
  escalated: (divert) =>
    intercept(FakeNode.prototype, "execute", (original, node, request) => {
      const mayEscalate = request.spec.run !== undefined && !request.redirect && !node.coordinated.has(request);
      return mayEscalate && divert(request) ? request.complete(NEEDS_COORDINATOR) : original();
    }),
  "postponed before it runs": (divert) =>
    intercept(FakeNode.prototype, "execute", (original, _, request) =>
      !request.spec.flags.includes("write") && divert(request) ? request.postpone(100) : original(),
    ),
  "repeated after it has run": (divert) =>
    intercept(
      ReplyQueue.prototype,
      "isTooLargeToBuffer",
      (original, _, request) => original() || (request.isRepeatable && divert(request)),
    ),
};

const cases = [...Object.keys(DETOURS).map((name) => [name]), ["rewritten", ...Object.keys(DETOURS)]];

for (const [at, names] of cases.entries()) {
  describe(`every request is ${names.join(", ")}`, () => {
    let diverted = 0;
    let isTestOfRoutes = false;
    beforeEach(({ task }) => {
      isTestOfRoutes = TESTS_OF_ROUTES.some((name) => task.name.startsWith(name));
    });
    beforeAll(() => {
      const nodes = new WeakMap<object, FakeNode>();
      /** The connection that is receiving input. A test with a manual node chooses the paths itself. */
      let current: Connection | undefined;
      intercept(Connections.prototype, "open", (original, { node }) => {
        const connection = original();
        if (connection !== undefined) nodes.set(connection, node as FakeNode);
        return connection;
      });
      intercept(Connection.prototype, "onData", (original, connection) => {
        current = nodes.get(connection)?.manual === false ? connection : undefined;
        // The scripts of a restricted user are rewritten, even if the rules allow everything.
        const user = names.includes("rewritten") && current?.user?.unrestricted === true ? current.user : {};
        Object.assign(user, { unrestricted: false });
        let handled = diverted;
        original();
        // The tests expect their replies at once. A detour takes one iteration, and the next command another.
        for (; handled < diverted; handled += 1) {
          connection.onIterationEnd();
          connection.onIterationEnd();
        }
        Object.assign(user, { unrestricted: true });
        current = undefined;
      });
      for (const name of names) {
        const seen = new WeakSet<Request>();
        DETOURS[name]?.((request): request is InFlightRequest => {
          if (!(request instanceof InFlightRequest) || request.owner !== current || seen.has(request)) return false;
          if (isTestOfRoutes && name !== "held") return false;
          seen.add(request);
          diverted += 1;
          return true;
        });
      }
    });
    afterAll(() => {
      while (undo.length > 0) undo.pop()?.();
      expect(diverted).toBeGreaterThan(100);
    });
    // The query makes each import a module of its own, which declares its tests again.
    for (const file of FILES)
      describe(
        file,
        async () => void (await import(/* @vite-ignore */ `${import.meta.dirname}/${file}.test.ts?detour=${at}`)),
      );
  });
}
