export const ORDER_MANUAL = "docs/run/scaling.md#order-on-shared-connections";

const WITH_ORDER = [
  "With several shards, a busy connection that many callers share can be slower than with one, because `ordered-pipelines yes` sends its commands through one coordinator.",
  `If the callers are independent, start their proxy with \`--ordered-pipelines slot\`, which gives up the order of pipelined commands that share no key or hash tag. For other clients, see ${ORDER_MANUAL}`,
];
const WITHOUT_ORDER = [
  "With several shards, pipelined commands for different shards may take effect in any order, and a cross-shard request delays all callers that share its connection.",
  `\`CONFIG SET ordered-pipelines yes\` keeps the order, but can make a shared connection slower than with one shard. See ${ORDER_MANUAL}`,
];

/** The two lines for a user who is about to get several shards. `isOrdered` is `ordered-pipelines yes`. */
export const secondShardWarning = (isOrdered: boolean): readonly string[] => (isOrdered ? WITH_ORDER : WITHOUT_ORDER);
