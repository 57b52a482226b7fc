// Prints the sizes of the source, the built package and the manual, so that a review sees them grow. None has a limit.
import { execSync } from "node:child_process";
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";

const root = join(import.meta.dirname, "..");
const count = (number) => number.toLocaleString("en-US");
const megabytes = (bytes) => `${(bytes / 1e6).toFixed(1)} MB`;

const source = globSync("{src,dashboard/src}/**/*.{ts,tsx,css}", { cwd: root, exclude: ["**/*.{test,fixture}.ts"] });
const dashboard = source.filter((file) => file.startsWith("dashboard/"));
console.log(`source: ${linesIn(source)} lines in ${count(source.length)} files, including ${linesIn(dashboard)} lines of the dashboard`);

const packed = execSync("npm pack --dry-run --json --ignore-scripts --offline", { cwd: root, encoding: "utf8" });
const [{ size, unpackedSize, entryCount }] = JSON.parse(packed);
console.log(`package: ${megabytes(size)} to download, ${megabytes(unpackedSize)} in ${count(entryCount)} files`);
console.log(`manual: ${wordsIn("docs/*.md")} words, and ${wordsIn("docs/reference/*.md")} in the reference`);

/** Counts as `wc -l` does, including comments and blank lines. */
function linesIn(files) {
  return count(files.reduce((sum, file) => sum + readFileSync(join(root, file), "utf8").split("\n").length - 1, 0));
}

/** Counts as `wc -w` does, including code and tables. */
function wordsIn(pattern) {
  const pages = globSync(pattern, { cwd: root, exclude: ["docs/PLAN.md"] });
  return count(pages.flatMap((page) => readFileSync(join(root, page), "utf8").trim().split(/\s+/)).length);
}
