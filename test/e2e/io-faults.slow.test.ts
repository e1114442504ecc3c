import { testTransfers } from "../harness/io-faults/scenarios.ts";

testTransfers(2, false);
