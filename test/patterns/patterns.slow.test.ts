import { describePatterns, loadsOf } from "./suite.ts";

// The long suite `patterns` has the other numbers of callers.
describePatterns(loadsOf(16));
