const TEST_VARIABLE =
  /^SHERD_(?:TEST_\w+|REQUIRE_(?:GO|HELM|NAMESPACES|REDIS)|CHROMIUM|KUBE_LAB|PROPERTY_SEED|SCREENSHOTS|WRITE_GOLDEN)$/;

/** Whether the variable controls the tests. `sherd` does not know such a variable, and would refuse to run with it. */
export const isTestVariable = (name: string): boolean => TEST_VARIABLE.test(name);
