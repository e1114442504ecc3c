import { expect, test } from "vitest";
import { assert, bytesEqual, latin1, latin1Bytes, SeededRandom, slot } from "../../base/index.ts";
import { visitMerged } from "../../execution/commands/families/collections/large/merge.ts";
import {
  BufferedCollection,
  ElementBatch,
  hashMember,
  NO_STORE,
  type PageStore,
  pagesBelow,
  type Shape,
  Tree,
  topPagesOf,
} from "./index.ts";

/** A collection in a map of pages, saved after each change as a command would save it. */
class Stored {
  readonly pages: Map<number, Uint8Array> = new Map();
  readonly #shapes: readonly Shape[];
  #payload: Uint8Array | undefined;
  #changes = 0;

  constructor(shapes: readonly Shape[]) {
    this.#shapes = shapes;
  }

  readonly #store: PageStore = {
    ...NO_STORE,
    peekPage: () => undefined,
    page: (_slot, _value, number) => this.pages.get(number) as Uint8Array,
    allocateValueId: () => 1,
  };

  change<T>(run: (tree: Tree, value: BufferedCollection) => T): T {
    const value = new BufferedCollection(this.#shapes, this.#payload, this.#store, slot(0));
    // Checking all pages every time would take too long.
    this.#changes += 1;
    const before =
      this.#changes % 20 > 0 ? [] : Array.from(this.pages.values(), (page) => [page, page.slice()] as const);
    const result = run(value.tree(0), value);
    const isSame = before.every(([page, copy]) => bytesEqual(page, copy));
    // These checks run for every change, and `expect` is slow.
    assert(isSame, "pages that others have seen stay as they are");
    const { payload, pages, edits, unlinked: cut } = value.encodeChanges();
    this.#payload = payload.slice();
    for (const [number, page] of pages) {
      if (page === null) this.pages.delete(number);
      else this.pages.set(number, page);
    }
    for (const edit of edits) {
      const page = this.pages.get(edit.number) as Uint8Array;
      // Apply the edit in place, between other bytes.
      const buffer = new Uint8Array(Math.max(edit.lengthBefore, edit.lengthAfter) + 7).fill(0xee);
      buffer.set(page);
      edit.applyInPlace(buffer);
      const made = edit.applyToCopy(page);
      assert(made.length === edit.lengthAfter, "an edit gives the length that it states");
      assert(bytesEqual(buffer.subarray(0, edit.lengthAfter), made), "an edit in place gives the same page");
      this.pages.set(edit.number, made);
    }
    this.#clear(cut);
    return result;
  }

  #clear(cut: readonly { page: number; mayHaveLinks: boolean; hasOverflowPages: boolean }[]): void {
    for (const { page, mayHaveLinks, hasOverflowPages } of cut) {
      if (mayHaveLinks) this.#clear(pagesBelow(this.pages.get(page) as Uint8Array, hasOverflowPages));
      assert(this.pages.delete(page), "a page is cleared once");
    }
  }

  /** The head row's payload and all pages. */
  allBytes(): Uint8Array[] {
    return [this.#payload ?? new Uint8Array(0), ...this.pages.values()];
  }

  drop(): void {
    this.#clear(topPagesOf(this.#payload as Uint8Array));
  }
}

function randomOf(seed: number): (below: number) => number {
  const random = new SeededRandom(seed);
  return (bound) => random.below(bound);
}

const NO_KEY = new Uint8Array(0);
const listOf = (tree: Tree): string[] => {
  const found: string[] = [];
  for (let hasElement = tree.seekAt(0); hasElement; hasElement = tree.next()) found.push(latin1(tree.value));
  return found;
};

/** Some values need an overflow page. */
const valueFrom = (int: (below: number) => number, leaf: number): string =>
  "v".repeat(int(40) === 0 ? leaf + int(leaf) : int(40)) + int(1_000_000);

test.each([1, 2, 3, 4, 5, 6, 7, 8])("a tree ordered by position matches an array (seed %i)", (seed) => {
  const int = randomOf(seed);
  const leafBytes = [256, 512, 1024, 4000][seed % 4] as number;
  const stored = new Stored([{ keyBytes: 0, leafBytes }]);
  let model: string[] = [];
  for (let step = 0; step < 600; step += 1) {
    const at = int(model.length + 1);
    const value = valueFrom(int, leafBytes);
    stored.change((tree) => {
      if (step % 300 < 200 || int(3) === 0) {
        const to = [0, model.length, at][int(3)] as number;
        tree.seekAt(to);
        tree.insert(NO_KEY, NO_KEY, latin1Bytes(value));
        model.splice(to, 0, value);
      } else {
        const to = Math.min(model.length, at + int(int(10) > 0 ? 3 : model.length + 1));
        tree.removeRange(at, to);
        model = model.slice(0, at).concat(model.slice(to));
      }
      if (model.length > 0) {
        const index = int(model.length);
        tree.seekAt(index);
        tree.replace(latin1Bytes(value));
        model[index] = value;
      }
      expect(tree.count).toBe(model.length);
    });
    if (step % 50 > 0) continue;
    stored.change((tree) => {
      const at = int(model.length + 1);
      expect(tree.seekAt(at) ? latin1(tree.value) : undefined).toBe(model[at]);
      expect(listOf(tree)).toEqual(model);
      const back: string[] = [];
      for (let there = model.length > 0 && tree.seekAt(model.length - 1); there; there = tree.previous())
        back.push(latin1(tree.value));
      expect(back.reverse()).toEqual(model);
    });
  }
  stored.drop();
  expect(stored.pages.size).toBe(0);
});

test.each([1, 2, 3, 4, 5, 6, 7, 8])("a tree ordered by key matches a map (seed %i)", (seed) => {
  const int = randomOf(seed);
  const leafBytes = [256, 512, 1024][seed % 3] as number;
  const stored = new Stored([{ keyBytes: 1, leafBytes }]);
  const model = new Map<string, string>();
  // With long names and few distinct keys, names decide the order, also in separators.
  const prefix = seed % 2 === 0 ? "p".repeat(300) : "";
  const memberFrom = (): string => String.fromCharCode(int(4)) + prefix + "m".repeat(int(3)) + int(400);
  for (let step = 0; step < 1_200; step += 1) {
    const member = memberFrom();
    const [key, name] = [latin1Bytes(member.slice(0, 1)), latin1Bytes(member.slice(1))];
    const value = valueFrom(int, 200);
    stored.change((tree) => {
      expect(tree.seek(key, name)).toBe(model.has(member));
      if (step % 600 > 400 && int(3) > 0) {
        if (tree.isExactMatch) tree.remove();
        model.delete(member);
      } else {
        if (tree.isExactMatch) tree.replace(latin1Bytes(value));
        else tree.insert(key, name, latin1Bytes(value));
        model.set(member, value);
      }
    });
    if (step % 200 > 0) continue;
    stored.change((tree) => {
      const members = [...model.keys()].sort();
      expect(listOf(tree)).toEqual(members.map((one) => model.get(one)));
      const found = members.map((one) => {
        tree.seek(latin1Bytes(one.slice(0, 1)), latin1Bytes(one.slice(1)));
        return [tree.isExactMatch, tree.rank(), latin1(tree.name)];
      });
      expect(found).toEqual(members.map((one, index) => [true, index, one.slice(1)]));
    });
  }
  stored.drop();
  expect(stored.pages.size).toBe(0);
});

/** The values in a batch all have the same length. */
const VALUE_LENGTH = 5;

/** Builds elements from text: a one-byte key, followed by the name. */
function listedFrom(members: readonly string[], values?: ReadonlyMap<string, string>): ElementBatch {
  const list = new ElementBatch(1, 8, VALUE_LENGTH);
  for (const member of members)
    list.add(latin1Bytes(member.slice(0, 1)), latin1Bytes(member.slice(1)), latin1Bytes(values?.get(member) ?? ""));
  return list;
}

test.each([1, 2, 3, 4, 5, 6, 7, 8])("batch inserts and removals match a map (seed %i)", (seed) => {
  const int = randomOf(seed);
  const leafBytes = [256, 512, 1024][seed % 3] as number;
  const prefix = "p".repeat([0, 10, 300][int(3)] as number);
  const model = new Map<string, string>();
  for (let left = [3, 40, 3_000][int(3)] as number; left > 0; left -= 1)
    model.set(String.fromCharCode(int(4)) + prefix + "m".repeat(int(3)) + int(4_000), String(10_000 + int(80_000)));
  const stored = new Stored([{ keyBytes: 1, leafBytes }]);
  const members = [...model.keys()];
  const list = listedFrom(members, model);
  const order = list.sorted();
  expect(Array.from(order, (at) => members[at])).toEqual(members.toSorted());
  stored.change((tree) => tree.bulkLoad(list, order));
  while (model.size > 0) {
    const share = [1, 3, 20, 1_000][int(4)] as number;
    const from = int(model.size);
    // Either a random subset or a complete range.
    const names = [...model.keys()].sort();
    const gone = int(2) === 0 ? names.filter(() => int(share) === 0) : names.slice(from, from + int(model.size) + 1);
    stored.change((tree) => {
      const removed = listedFrom(gone);
      tree.removeAll(removed, removed.sorted());
      for (const member of gone) model.delete(member);
      expect(tree.count).toBe(model.size);
    });
    stored.change((tree) => {
      expect(listOf(tree)).toEqual([...model.keys()].sort().map((one) => model.get(one)));
      // Insert other elements in between.
      for (let i = int(10); i > 0 && model.size > 20; i -= 1) {
        const member = `${String.fromCharCode(int(4))}${prefix}new${int(1_000)}`;
        const [key, name] = [latin1Bytes(member.slice(0, 1)), latin1Bytes(member.slice(1))];
        expect(tree.seek(key, name)).toBe(model.has(member));
        if (tree.isExactMatch) tree.replace(latin1Bytes("x"));
        else tree.insert(key, name, latin1Bytes("x"));
        model.set(member, "x");
      }
    });
    // The elements of another tree, some of which are also in this one.
    const others = [...model.keys()].filter(() => int(3) === 0).concat("\x02x", "\x01");
    const otherList = listedFrom(others);
    const other = new Stored([{ keyBytes: 1, leafBytes }]);
    other.change((tree) => tree.bulkLoad(otherList, otherList.sorted()));
    other.change((otherTree) =>
      stored.change((tree) => {
        const found: string[] = [];
        for (let hasElement = otherTree.seekAt(0); hasElement; hasElement = otherTree.next())
          if (tree.advanceTo(otherTree)) found.push(latin1(tree.key) + latin1(tree.name));
        expect(found).toEqual(others.filter((one) => model.has(one)).sort());
        const all: string[] = [];
        const steps = visitMerged([tree, otherTree], 7, (having) => {
          const at = [tree, otherTree][having[0] as number] as Tree;
          all.push(`${having.length}${latin1(at.key)}${latin1(at.name)}`);
        });
        while (!steps.next().done);
        const names = new Set([...model.keys(), ...others]);
        expect(all).toEqual([...names].sort().map((one) => (model.has(one) && others.includes(one) ? 2 : 1) + one));
      }),
    );
  }
  stored.drop();
  expect(stored.pages.size).toBe(0);
});

test("the member hash is the one that release 0.2.0 stores", () => {
  const hash = new Uint8Array(6);
  hashMember(latin1Bytes("field"), hash, [1, 2]);
  expect([...hash]).toEqual([80, 169, 111, 183, 142, 225]);
});

test.each([1, 2, 3])("editing leaves in place gives the same bytes as copying them (seed %i)", (seed) => {
  const int = randomOf(seed);
  const shapes = [{ keyBytes: 1, leafBytes: [256, 1024, 4000][seed % 3] as number }];
  const [copied, inPlace] = [new Stored(shapes), new Stored(shapes)];
  for (let step = 0; step < 80; step += 1) {
    // Few members make a command change one entry repeatedly. Many make it split leaves.
    const members = [5, 60, 400][Math.min(2, step >> 4)] as number;
    const changes = Array.from({ length: 1 + int(30) }, () => ({
      member: int(members),
      value: int(5) === 0 ? undefined : latin1Bytes(valueFrom(int, 300)),
    }));
    const apply = (tree: Tree): void => {
      for (const { member, value } of changes) {
        const [key, name] = [Uint8Array.of(member % 7), latin1Bytes(String(member))];
        if (!tree.seek(key, name)) tree.insert(key, name, value ?? NO_KEY);
        else if (value === undefined) tree.remove();
        else tree.replace(value);
      }
    };
    copied.change(apply);
    const before = inPlace.allBytes();
    const textBefore = before.map(latin1);
    inPlace.change((tree) => {
      tree.copyEachLeafOnce();
      apply(tree);
    });
    expect(before.map(latin1), "the stored bytes stay as they are").toEqual(textBefore);
    expect(inPlace.allBytes().map(latin1)).toEqual(copied.allBytes().map(latin1));
    expect([...inPlace.pages.keys()]).toEqual([...copied.pages.keys()]);
  }
  expect(inPlace.pages.size).toBeGreaterThan(2);
});
