import { expect, test } from "vitest";
import { checkHosts, parseHosts } from "./hosts.ts";

test.for([
  ["a=10.0.0.1", "a", "10.0.0.1"],
  [" a = DB1.Example.com ", "a", "db1.example.com"],
  ["db1.example.com", "db1.example.com", "db1.example.com"],
  ["10.0.0.1", "10.0.0.1", "10.0.0.1"],
  ["a=[FD00:0:0::1]", "a", "fd00::1"],
  ["fd00::1", "ip-fd00--1", "fd00::1"],
] as const)("%s is the node %s at %s", ([text, name, host]) => {
  expect(parseHosts(text, "--hosts")).toEqual([{ name, host }]);
});

test.for([
  ["", "expected NAME=HOST"],
  ["a=10.0.0.1,", "expected NAME=HOST"],
  ["a=", "expected NAME=HOST"],
  ["a=b=c", "expected NAME=HOST"],
  ["a=10.0.0.1:6379", "without a port"],
  ["a=$(id)", "a host name or an IP address"],
  ["a=0.0.0.0", "that other hosts can reach"],
  ["a=0:0::0", "that other hosts can reach"],
  ["a=10.0.0.256", "neither a host name nor an IP address"],
  ["a=010.0.0.1", "neither a host name nor an IP address"],
  ["a=-h", "neither a host name nor an IP address"],
  ["..", "neither a host name nor an IP address"],
  ["a=::ffff:10.0.0.1", "as an IPv4 address"],
  ["a=db1,b=DB1", "a and b both have the host db1"],
  ["a=fd00::1,b=fd00:0::1", "a and b both have the host fd00::1"],
  ["a=localhost,b=10.0.0.2", "b could not reach a"],
  ["a=10.0.0.1,b=127.0.1.1", "a could not reach b"],
  ["a=10.0.0.1,b=::1", "a could not reach b"],
] as const)("%j is refused", ([text, says]) => {
  expect(() => checkHosts(parseHosts(text, "--hosts"), "--hosts")).toThrow(says);
});
