export const pageName = (id: number, page: number): string => {
  const bytes = Buffer.alloc(10);
  bytes.writeUIntBE(id, 0, 6);
  bytes.writeUInt32BE(page, 6);
  return bytes.toString("latin1");
};
