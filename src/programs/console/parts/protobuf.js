import { preview, showText, toText } from './bytes.js';

/**
 * Reads messages of protobuf without their schema.
 *
 * @typedef {object} Field
 * @property {number} number
 * @property {bigint | null} value Of a number; null for bytes.
 * @property {Uint8Array} bytes
 */

/**
 * @param {Uint8Array} bytes
 * @returns {Field[] | null} Null if it is no message.
 */
export function fields(bytes) {
  /** @type {Field[]} */
  const found = [];
  let at = 0;
  const varint = () => {
    let value = 0n;
    for (let shift = 0n; shift < 70n; shift += 7n) {
      if (at >= bytes.length) {
        return null;
      }

      const byte = bytes[at++];
      value |= BigInt(byte & 0x7f) << shift;
      if (byte < 0x80) {
        return value;
      }
    }

    return null;
  };
  while (at < bytes.length) {
    const tag = varint();
    if (tag === null || tag >> 3n === 0n || tag > 0xffffffffn) {
      return null;
    }

    const number = Number(tag >> 3n);
    const kind = Number(tag & 7n);
    const value = kind === 0 ? varint() : null;
    const length = kind === 0 ? 0 : kind === 1 ? 8 : kind === 5 ? 4 : kind === 2 ? varint() : null;
    if (length === null || (kind === 0 && value === null) || at + Number(length) > bytes.length) {
      return null;
    }

    found.push({ number, value, bytes: bytes.subarray(at, at + Number(length)) });
    at += Number(length);
  }

  return found;
}

/**
 * What the API server of Kubernetes stores begins with these bytes; an envelope with the kind and the object follows.
 */
const KUBERNETES = [0x6b, 0x38, 0x73, 0x00];

/**
 * @param {Uint8Array} bytes
 * @returns {{ version: string, kind: string, namespace: string, name: string, object: Uint8Array } | null}
 */
export function kubernetesObject(bytes) {
  if (!KUBERNETES.every((byte, index) => bytes[index] === byte)) {
    return null;
  }

  const envelope = fields(bytes.subarray(KUBERNETES.length));
  const type = envelope && fields(bytesOf(envelope, 1));
  const object = envelope ? bytesOf(envelope, 2) : new Uint8Array();
  const metadata = fields(bytesOf(fields(object) ?? [], 1)) ?? [];
  return (
    type && {
      version: textOf(type, 1),
      kind: textOf(type, 2),
      namespace: textOf(metadata, 3),
      name: textOf(metadata, 1),
      object,
    }
  );
}

/**
 * @param {Field[]} message
 * @param {number} number
 */
const bytesOf = (message, number) =>
  message.find((field) => field.number === number && field.value === null)?.bytes ?? new Uint8Array();

/**
 * @param {Field[]} message
 * @param {number} number
 */
const textOf = (message, number) => toText(bytesOf(message, number)) ?? '';

/**
 * The beginning of a value in one line; for an object of Kubernetes, which one it is.
 *
 * @param {Uint8Array} bytes
 * @param {number} length In bytes.
 */
export function summary(bytes, length) {
  const found = kubernetesObject(bytes);
  return found ? showText(`${found.kind} ${found.namespace && `${found.namespace}/`}${found.name}`) : preview(bytes, length);
}
