/** Three killed nodes of each release that CI has no time for keep all acknowledged writes. */
import { KILLED_RELEASES } from "../harness/killed-cluster.ts";
import { RELEASES_IN_CI, testKilledReleases } from "../harness/killed-releases.ts";

testKilledReleases(KILLED_RELEASES.filter((release) => !RELEASES_IN_CI.includes(release)));
