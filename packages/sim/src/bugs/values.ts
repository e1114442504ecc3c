import type { Bug } from "./bug.ts";
import { fieldEndingsLost } from "./keyspace-bugs.ts";
import { changedInFlush, versionKept } from "./store-bugs.ts";
import {
  cutForgotten,
  deliveryForgotten,
  entriesByLocalClock,
  fieldsByLocalClock,
  hashesOfProcess,
  idsOfProcess,
  lastIdForgotten,
  pageForgotten,
} from "./value-bugs.ts";
import { FIELDS_THAT_END, HASHES, LISTS, SETS, SORTED_SETS, STREAMS } from "./words.ts";

/** Those about values with members. */
export const valueBugs: readonly Bug[] = [
  {
    name: "hashes-of-process",
    what: "each process hashes the fields of hashes by a key of its own",
    make: () => hashesOfProcess,
    profile: "calm",
    words: HASHES,
    foundBySeed: 1n,
  },
  {
    name: "fields-by-local-clock",
    what: "a field of a hash ends when the clock of the replica's own machine says so",
    make: () => fieldsByLocalClock,
    profile: "clocks",
    words: FIELDS_THAT_END,
    foundBySeed: 3n,
  },
  {
    name: "field-endings-lost",
    what: "the index of fields that end loses some",
    make: () => fieldEndingsLost,
    profile: "calm",
    words: FIELDS_THAT_END,
    foundBySeed: 1n,
  },
  {
    name: "changed-in-flush",
    what: "a page of a value is changed in place after a flush began to carry it",
    make: () => changedInFlush,
    profile: "tight",
    words: HASHES,
    foundBySeed: 11n,
  },
  {
    name: "value-version-kept",
    what: "a small change of a value leaves its key the version that it had",
    make: () => versionKept,
    profile: "crashes",
    words: HASHES,
    foundBySeed: 2n,
  },
  {
    name: "page-forgotten",
    what: "some machines do not write a page of a set",
    make: () => pageForgotten,
    profile: "calm",
    words: SETS,
    foundBySeed: 1n,
  },
  {
    name: "cut-forgotten",
    what: "some machines forget to delete what was cut off a list",
    make: () => cutForgotten,
    profile: "calm",
    words: LISTS,
    foundBySeed: 1n,
  },
  {
    name: "ids-of-process",
    what: "sorted sets get their ids from the process that applies the entry",
    make: () => idsOfProcess,
    profile: "calm",
    words: SORTED_SETS,
    foundBySeed: 1n,
  },
  {
    name: "entries-by-local-clock",
    what: "some entries of streams get their ids from the clock of the replica's own machine",
    make: () => entriesByLocalClock,
    profile: "calm",
    words: STREAMS,
    foundBySeed: 3n,
  },
  {
    name: "last-id-forgotten",
    what: "some machines append an entry to a stream and do not write down that its id was the last one",
    make: () => lastIdForgotten,
    profile: "calm",
    words: STREAMS,
    foundBySeed: 1n,
  },
  {
    name: "delivery-forgotten",
    what: "all replicas forget some of the entries that a group was given",
    make: () => deliveryForgotten,
    profile: "calm",
    words: STREAMS,
    foundBySeed: 3n,
  },
];
