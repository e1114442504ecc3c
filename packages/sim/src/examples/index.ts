/** An example of every command, or the reason why it has none. The suite `command-mixes` and the benchmark `sweep` run them. */
export { CASES, type Case, SCRIPTS, SETUP, VALUES, valueKindOf } from "./cases.ts";
export { type Exemption, NEED_NO_CASE } from "./exemptions.ts";
export { covers, SPECS, specsOf } from "./specs.ts";
