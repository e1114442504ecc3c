/**
 * When a file call or a request of export, import, backup or copy fails, the data is complete or the exit code is not
 * 0. `SHERD_PROPERTY_SEED` draws the faults, and `SHERD_TEST_SCALE=100` injects all of them in turn.
 */
import { scaled } from "../../packages/server/src/core/base/testing/scale.ts";
import { testTransfers } from "../harness/io-faults/scenarios.ts";

testTransfers(scaled(15), true);
