// Runs before every file of unit tests. Vitest keeps every mock of a process in a set, and a mock refers to the object that it
// spies on and to the arguments of its calls. One spy on a simulated node would thus keep its whole cluster, with
// 129 MiB of WebAssembly memory for each node. Vitest has no way to remove a mock, so its sets are made weak.
import { setImmediate } from "node:timers/promises";
import { beforeEach, vi } from "vitest";

function makeWeak(set: Set<object>): void {
  const references = new Set<WeakRef<object>>();
  function* live(): Generator<object> {
    for (const reference of references) {
      const value = reference.deref();
      if (value === undefined) references.delete(reference);
      else yield value;
    }
  }
  Object.assign(set, {
    add: (value: object) => references.add(new WeakRef(value)),
    clear: () => references.clear(),
    forEach: (visit: (value: object) => void) => [...live()].forEach(visit),
    [Symbol.iterator]: live,
  });
}

/** Returns the set of mocks and that of the functions that restore them. Vitest exports neither. */
function setsOfVitest(): Set<object>[] {
  const add = vi.spyOn(Set.prototype, "add");
  vi.spyOn({ method() {} }, "method");
  const sets = [...add.mock.contexts] as Set<object>[];
  add.mockRestore();
  if (sets.length !== 2) throw new Error("Vitest has changed how it records mocks. Adapt or remove weak-mocks.ts.");
  return sets;
}

// Test files share a process, and with it the sets.
const WEAKENED = Symbol.for("sherd.weakMocks");
if (!(WEAKENED in globalThis)) {
  Object.defineProperty(globalThis, WEAKENED, { value: true });
  setsOfVitest().forEach(makeWeak);
}

// A WeakRef keeps its target until the event loop turns, which it need not do between synchronous tests.
beforeEach(() => setImmediate(), 0);
