import { scaled } from "../../packages/server/src/core/base/testing/scale.ts";
import { testTransfers } from "../harness/io-faults/scenarios.ts";

testTransfers(scaled(15), true);
