import { execFileSync } from "node:child_process";
import { type Answers, BEST, type DataSet } from "./data-set.ts";

const PROGRAM = `
import faiss, json, numpy, sys, time
vectors, queries, dimensions, seconds = sys.argv[1], sys.argv[2], int(sys.argv[3]), int(sys.argv[4])
faiss.omp_set_num_threads(1)
index = faiss.IndexFlatIP(dimensions)
index.add(numpy.memmap(vectors, "float32", "r").reshape(-1, dimensions))
latencies, found = [], []
for query in numpy.fromfile(queries, "float32").reshape(-1, 1, dimensions):
    since = time.perf_counter()
    _, ids = index.search(query, ${BEST})
    latencies.append(1000 * (time.perf_counter() - since))
    found.append(ids[0].tolist())
    if sum(latencies) > 1000 * seconds: break
print(json.dumps({"version": "faiss " + faiss.__version__, "latenciesMs": latencies, "found": found}))
`;

/** Searches faiss' flat index. The inner product is its quickest way to the cosine of vectors of the length 1. */
export function measureFaiss(python: string, data: DataSet, seconds: number): Answers & { readonly version: string } {
  const args = ["-c", PROGRAM, data.vectorsFile, data.queriesFile, `${data.dimensions}`, `${seconds}`];
  return JSON.parse(execFileSync(python, args, { encoding: "utf8" })) as Answers & { version: string };
}
