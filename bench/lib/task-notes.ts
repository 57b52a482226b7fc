/** A file in which tasks note what they really did. Each note is one write, so it survives any kill. */
import { appendFileSync, existsSync, readFileSync } from "node:fs";

export function note(...words: readonly (string | number | null | undefined)[]): void {
  appendFileSync(process.env["TEST_NOTES"] ?? "", `${words.map(String).join("\t")}\n`);
}

/** The words of each note, in the order of writing. */
export function readNotes(file: string): string[][] {
  const lines = existsSync(file) ? readFileSync(file, "utf8").split("\n").slice(0, -1) : [];
  return lines.map((line) => line.split("\t"));
}
