// Preloaded into every process of a test pod. It resolves names only from the test's own table, as the cluster's DNS would.
const dns = require("node:dns");
const { readFileSync } = require("node:fs");
const { isIP } = require("node:net");

dns.lookup = (name, ...rest) => {
  const done = rest.at(-1);
  const address = isIP(name) === 0 ? JSON.parse(readFileSync(process.env.TEST_DNS_TABLE, "utf8"))[name] : name;
  process.nextTick(() => {
    if (address === undefined) done(Object.assign(new Error(`getaddrinfo ENOTFOUND ${name}`), { code: "ENOTFOUND" }));
    else if (rest[0]?.all === true) done(null, [{ address, family: 4 }]);
    else done(null, address, 4);
  });
};
