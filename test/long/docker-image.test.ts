/**
 * Docker builds deploy/Dockerfile on a stand-in for its base image, and `docker run IMAGE` keeps its data in the
 * volume (needs root, Debian, cgroup v1, iproute2, nftables and micromamba).
 */
import { expect, onTestFinished, test } from "vitest";
import { LAB_MS_MAX, labMissing, labWith, ROOT } from "../harness/kubernetes/lab.ts";

/** The suite `kubernetes` may run at the same time, so this one has its own lab. */
const lab = labWith({ LAB: "/var/tmp/kube-lab-docker" });

test("`docker run IMAGE` serves, and a new container finds the data", { timeout: 2 * LAB_MS_MAX }, async ({ skip }) => {
  const missing = await labMissing();
  if (missing !== undefined) skip(`not run: ${missing}`);
  onTestFinished(async () => void (await lab("down")), LAB_MS_MAX);
  await lab("image", ROOT, "sherd:test");
  const start = `docker run --detach --name db --network none --volume data:/var/lib/sherd sherd:test
    docker exec db sherd wait --timeout 120 || { docker logs db; exit 1; }`;
  const steps = [
    start,
    "docker exec db sherd set key kept",
    "docker rm --force db",
    start,
    "docker exec db sherd get key",
  ];
  expect(await lab("docker", steps.join("\n"))).toMatch(/kept\s*$/);
  const pack = `DOCKER_BUILDKIT=1 GITHUB_REPOSITORY=Owner/sherd "${ROOT}/.ci/pack-image" "$LAB/packed"
    docker load --input "$LAB"/packed/image-*.tar; rm -r "$LAB/packed"`;
  expect(await lab("docker", pack), "the release's script").toContain("Loaded image: ghcr.io/owner/sherd:");
});
