import { test } from "vitest";
import { countOnce } from "../harness/exactly-once.ts";

test("INCR through a node that stays while a leader is killed: every reply is the next number", () => countOnce(1));
