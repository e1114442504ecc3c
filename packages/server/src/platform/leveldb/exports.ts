/** What `packages/leveldb/src/exports.cc` exports. Pointers are byte offsets into `memory`. */
export interface Exports {
  readonly memory: WebAssembly.Memory;
  __wasm_call_ctors(): void;
  malloc(bytes: number): number;
  free(at: number): void;
  usedBytes(): number;
  reserveInput(bytes: number): number;
  output(): number;
  outputSize(): number;
  open(
    pathLength: number,
    cacheBytes: number,
    memtableBytes: number,
    tableBytes: number,
    openTablesMax: number,
    tableCacheBytes: number,
    filterBits: number,
    prefixBytes: number,
    manifestRewriteBytesMin: number,
  ): number;
  close(): void;
  hasBackgroundWork(): number;
  runBackgroundWork(): number;
  reclaim(freeBytes: number, effort: number): number;
  sweep(freeBytes: number): number;
  beginFullCompaction(): void;
  stepFullCompaction(freeBytes: number): number;
  fullCompactionProgress(): void;
  setCompression(on: number): void;
  writeWouldWait(rotate: number): number;
  newBatch(bytes: number): number;
  write(asTable: number): number;
  ingestMustWait(): number;
  ingest(at: number, bytes: number): number;
  countTables(from: number): number;
  dropTables(from: number, tablesMax: number): number;
  compress(bytesMax: number): number;
  decompress(bytesMax: number): number;
  setCompactionPolicy(tables: number, tablesMax: number, lsmLevel1Bytes: number): void;
  rotate(): number;
  backgroundReadBytes(): number;
  lsmState(): void;
  currentLog(): number;
  oldestLog(): number;
  getMany(count: number, bytesMax: number): number;
  range(
    from: number,
    to: number,
    rowsMax: number,
    bytesMax: number,
    values: number,
    snapshot: number,
    workMax: number,
  ): number;
  rangeSizes(count: number): void;
  snapshot(): number;
  releaseSnapshot(snapshot: number): void;
  pendingCorruptions(): number;
  resumeCompactions(): void;
}
