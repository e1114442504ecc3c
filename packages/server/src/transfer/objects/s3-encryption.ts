import type { PutObjectRequest } from "@aws-sdk/client-s3";
import { SherdError } from "../../core/base/index.ts";

/** The fields of a request that creates an object. S3 refuses them on reads and on the parts of an upload. */
export type S3Encryption = Pick<PutObjectRequest, "ServerSideEncryption" | "SSEKMSKeyId">;

const METHOD_VARIABLE = "AWS_S3_SERVER_SIDE_ENCRYPTION";
const KEY_VARIABLE = "AWS_S3_SSE_KMS_KEY_ID";
const METHODS = ["AES256", "aws:kms", "aws:kms:dsse"] as const;
const MANUAL = "docs/run/object-storage.md";

const invalid = (detail: string, advice: string): SherdError =>
  new SherdError("SHERD_CONFIG_INVALID", detail, { advice: `${advice} (${MANUAL}).` });

/** An empty variable counts as unset, and a key alone implies `aws:kms`. Throws SHERD_CONFIG_INVALID. */
export function encryptionOf(environment: NodeJS.ProcessEnv): S3Encryption {
  const key = environment[KEY_VARIABLE] || undefined;
  const name = environment[METHOD_VARIABLE] || (key && "aws:kms");
  if (name === undefined) return {};
  const method = METHODS.find((one) => one === name);
  if (method === undefined)
    throw invalid(`${METHOD_VARIABLE} is ${JSON.stringify(name)}.`, `Set it to one of ${METHODS.join(", ")}`);
  if (key === undefined) return { ServerSideEncryption: method };
  if (method === "AES256")
    throw invalid(`${KEY_VARIABLE} is set, but AES256 uses no KMS key.`, `Unset it, or set ${METHOD_VARIABLE}=aws:kms`);
  if (!/^[!-~]+$/.test(key))
    throw invalid(
      `${KEY_VARIABLE} has a space, a line break or another character that is not printable ASCII.`,
      "Set it to the key's ARN",
    );
  return { ServerSideEncryption: method, SSEKMSKeyId: key };
}

/** The advice for a refused write. S3 does not say which condition of a policy has denied it. */
export function adviceForRefusedWrite({ ServerSideEncryption: method }: S3Encryption): string {
  if (method === undefined)
    return `Check the permission s3:PutObject. If the bucket's policy demands encryption, set ${METHOD_VARIABLE}, and for a KMS key ${KEY_VARIABLE} (${MANUAL}).`;
  const kms =
    method === "AES256" ? "" : " The key must be enabled, and the user needs kms:GenerateDataKey and kms:Decrypt.";
  return `Check the permission s3:PutObject, and that the bucket's policy accepts ${METHOD_VARIABLE}=${method} and the value of ${KEY_VARIABLE} (${MANUAL}).${kms}`;
}
