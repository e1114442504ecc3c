/**
 * An adopted setup has neither the old CA's key nor the keys on most hosts. Until round 2 of its CA rotation, the file
 * STEM.kept says that STEM.key and STEM.pem are not to be issued, and the installer leaves those of the host alone.
 */
import { existsSync, rmSync } from "node:fs";
import { replaceFile } from "./private-files.ts";

const markerOf = (stem: string): string => `${stem}.kept`;

export const keepKey = (stem: string): void =>
  replaceFile(markerOf(stem), "The present key stays until round 2 of `sherd setup rotate ca`.\n");

export const isKeyKept = (stem: string): boolean => existsSync(markerOf(stem));

export const releaseKey = (stem: string): void => rmSync(markerOf(stem), { force: true });
