// A worker process, which runs the jobs that its parent sends, one at a time.

import { runJob } from "./job.ts";
import type { Job } from "./jobs.ts";

process.on("message", (job: Job) => {
  process.send?.(runJob(job));
});
process.on("disconnect", () => process.exit(0));
