/**
 * The fixed rules that decide which commands of a format level 1 entry are rejected. Only the code that applies such
 * entries may use them: `families/transactions/transaction.ts` and `state-machine/level-1/`.
 */
export { exceedsValues, needsSeveralValues, valuePositions, valuesOf } from "./values.ts";
export { workOf } from "./work.ts";
