/** The well-known patterns of test/patterns keep their invariants with 1 caller and with 64. */
import { describePatterns, loadsOf } from "../patterns/suite.ts";

describePatterns(loadsOf(1, 64));
