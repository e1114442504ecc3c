/** The 64-bit XXH3 hash with the default secret and seed, as the xxHash specification defines it. */

const SECRET_HEX =
  "b8fe6c3923a44bbe7c01812cf721ad1cded46de9839097db7240a4a4b7b3671fcb79e64eccc0e578825ad07dccff7221" +
  "b8084674f743248ee03590e6813a264c3c2852bb91c300cb88d0658b1b532ea371644897a20df94e3819ef46a9deacd8" +
  "a8fa763fe39c343ff9dcbbc7c70b4f1d8a51e04bcdb45931c89f7ec9d9787364eac5ac8334d3ebc3c581a0fffa1363eb" +
  "170ddd51b7f0da49d316552629d4689e2b16be587d47a1fc8ff8b8d17ad031ce45cb3a8f95160428afd7fbcabb4b407e";
const SECRET = new DataView(
  Uint8Array.from({ length: SECRET_HEX.length / 2 }, (_, at) =>
    Number.parseInt(SECRET_HEX.slice(2 * at, 2 * at + 2), 16),
  ).buffer,
);

const PRIME32_1 = 0x9e37_79b1n;
const PRIME32_2 = 0x85eb_ca77n;
const PRIME32_3 = 0xc2b2_ae3dn;
const PRIME64_1 = 0x9e37_79b1_85eb_ca87n;
const PRIME64_2 = 0xc2b2_ae3d_27d4_eb4fn;
const PRIME64_3 = 0x1656_67b1_9e37_79f9n;
const PRIME64_4 = 0x85eb_ca77_c2b2_ae63n;
const PRIME64_5 = 0x27d4_eb2f_1656_67c5n;
const PRIME_MIX_1 = 0x1656_6791_9e37_79f9n;
const PRIME_MIX_2 = 0x9fb2_1c65_1e98_df25n;

const STRIPE_BYTES = 64;
const STRIPES_PER_BLOCK = 16;
const LANES = 8;

const wrap = (value: bigint): bigint => BigInt.asUintN(64, value);
const wordAt = (view: DataView, at: number): bigint => view.getBigUint64(at, true);
const secretAt = (at: number): bigint => SECRET.getBigUint64(at, true);
const xorShift = (value: bigint, bits: bigint): bigint => value ^ (value >> bits);
const rotate = (value: bigint, bits: bigint): bigint => wrap(value << bits) | (value >> (64n - bits));

/** Combines the two halves of a 128-bit product. */
function fold(left: bigint, right: bigint): bigint {
  const product = left * right;
  return wrap(product) ^ (product >> 64n);
}

const avalanche = (sum: bigint): bigint => xorShift(wrap(xorShift(wrap(sum), 37n) * PRIME_MIX_1), 32n);
const avalancheOfXxh64 = (value: bigint): bigint =>
  xorShift(wrap(xorShift(wrap(xorShift(value, 33n) * PRIME64_2), 29n) * PRIME64_3), 32n);

function hashUpTo3(view: DataView, length: number): bigint {
  if (length === 0) return avalancheOfXxh64(secretAt(56) ^ secretAt(64));
  const bytes = (view.getUint8(length >> 1) << 24) | (view.getUint8(0) << 16) | view.getUint8(length - 1);
  const key = SECRET.getUint32(0, true) ^ SECRET.getUint32(4, true);
  return avalancheOfXxh64(BigInt(((bytes | (length << 8)) ^ key) >>> 0));
}

function hashUpTo8(view: DataView, length: number): bigint {
  const input = (BigInt(view.getUint32(0, true)) << 32n) | BigInt(view.getUint32(length - 4, true));
  const keyed = input ^ secretAt(8) ^ secretAt(16);
  const mixed = wrap((keyed ^ rotate(keyed, 49n) ^ rotate(keyed, 24n)) * PRIME_MIX_2);
  return xorShift(wrap((mixed ^ ((mixed >> 35n) + BigInt(length))) * PRIME_MIX_2), 28n);
}

function hashUpTo16(view: DataView, length: number): bigint {
  const low = wordAt(view, 0) ^ secretAt(24) ^ secretAt(32);
  const high = wordAt(view, length - 8) ^ secretAt(40) ^ secretAt(48);
  const lowReversed = view.getBigUint64(0) ^ SECRET.getBigUint64(24) ^ SECRET.getBigUint64(32);
  return avalanche(BigInt(length) + lowReversed + high + fold(low, high));
}

const mix = (view: DataView, at: number, secret: number): bigint =>
  fold(wordAt(view, at) ^ secretAt(secret), wordAt(view, at + 8) ^ secretAt(secret + 8));

function hashUpTo128(view: DataView, length: number): bigint {
  let sum = BigInt(length) * PRIME64_1;
  for (let at = 0; 2 * at < length; at += 16) sum += mix(view, at, 2 * at) + mix(view, length - 16 - at, 2 * at + 16);
  return avalanche(sum);
}

function hashUpTo240(view: DataView, length: number): bigint {
  let sum = BigInt(length) * PRIME64_1;
  for (let at = 0; at < 128; at += 16) sum += mix(view, at, at);
  sum = avalanche(sum);
  for (let at = 128; at + 16 <= length; at += 16) sum += mix(view, at, at - 125);
  return avalanche(sum + mix(view, length - 16, 119));
}

/** `asUintN` around each expression lets V8 compute with machine words, without allocating bigints. */
function addStripe(sums: BigUint64Array, view: DataView, at: number, secret: number): void {
  for (let lane = 0; lane < LANES; lane += 1) {
    const word = view.getBigUint64(at + 8 * lane, true);
    const keyed = BigInt.asUintN(64, word ^ SECRET.getBigUint64(secret + 8 * lane, true));
    sums[lane ^ 1] = BigInt.asUintN(64, (sums[lane ^ 1] as bigint) + word);
    sums[lane] = BigInt.asUintN(64, (sums[lane] as bigint) + (keyed & 0xffff_ffffn) * (keyed >> 32n));
  }
}

function hashLong(view: DataView, length: number): bigint {
  const sums = BigUint64Array.of(
    PRIME32_3,
    PRIME64_1,
    PRIME64_2,
    PRIME64_3,
    PRIME64_4,
    PRIME32_2,
    PRIME64_5,
    PRIME32_1,
  );
  const stripes = Math.floor((length - 1) / STRIPE_BYTES);
  for (let stripe = 0; stripe < stripes; stripe += 1) {
    const inBlock = stripe % STRIPES_PER_BLOCK;
    addStripe(sums, view, stripe * STRIPE_BYTES, 8 * inBlock);
    if (inBlock < STRIPES_PER_BLOCK - 1) continue;
    for (let lane = 0; lane < LANES; lane += 1)
      sums[lane] = (xorShift(sums[lane] as bigint, 47n) ^ secretAt(128 + 8 * lane)) * PRIME32_1;
  }
  addStripe(sums, view, length - STRIPE_BYTES, 121);
  const keyed = (lane: number): bigint => (sums[lane] as bigint) ^ secretAt(11 + 8 * lane);
  let sum = BigInt(length) * PRIME64_1;
  for (let lane = 0; lane < LANES; lane += 2) sum += fold(keyed(lane), keyed(lane + 1));
  return avalanche(sum);
}

export function xxh3(bytes: Uint8Array): bigint {
  const { length } = bytes;
  const view = new DataView(bytes.buffer, bytes.byteOffset, length);
  if (length <= 3) return hashUpTo3(view, length);
  if (length <= 8) return hashUpTo8(view, length);
  if (length <= 16) return hashUpTo16(view, length);
  if (length <= 128) return hashUpTo128(view, length);
  return length <= 240 ? hashUpTo240(view, length) : hashLong(view, length);
}
