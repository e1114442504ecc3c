/** The simulator finds each deliberate bug of the profile `crashes`, and nothing in the same run without the bug. */
import { bugs } from "../../packages/sim/src/bugs/index.ts";
import { testBugs } from "../harness/bugs.ts";

testBugs(bugs.filter(({ profile }) => profile === "crashes"));
