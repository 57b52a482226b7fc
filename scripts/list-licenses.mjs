// Writes THIRD-PARTY-NOTICES.md from the files that esbuild and Vite have bundled, and fails the build if one of them
// belongs to a package without a permissive license. The page is committed, so that a review sees what a change adds.
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";

/** SPDX identifiers of licenses that require at most a copy of their text and notices. */
const permissive = ["0BSD", "Apache-2.0", "BlueOak-1.0.0", "BSD-2-Clause", "BSD-3-Clause", "ISC", "MIT", "Unlicense"];

const root = join(import.meta.dirname, "..");
const read = (...path) => readFileSync(resolve(root, ...path), "utf8").replaceAll("\r\n", "\n");

const inNode = packageFoldersIn("dist/esbuild-inputs.json");
const inDashboard = packageFoldersIn("dist/vite-inputs.json");
const packages = [...new Set([...inNode, ...inDashboard])].map(describePackage);
packages.sort((a, b) => a.name.localeCompare(b.name, "en") || a.version.localeCompare(b.version, "en"));

const page = `# Third-party notices

Skein's package contains code from the packages below. \`npm run build\` generates this page from what the bundlers included.
It omits the helper functions that they generate. The dependencies that npm installs separately come with their own licenses.

| package | version | license | bundled in |
| --- | --- | --- | --- |
${packages.map(({ name, version, license, place }) => `| \`${name}\` | ${version} | ${license} | ${place} |`).join("\n")}

${packages.map(({ name, version, notice }) => `## ${name} ${version}\n\n${notice}\n`).join("\n")}`;
writeFileSync(join(root, "THIRD-PARTY-NOTICES.md"), page);

function packageFoldersIn(list) {
  const folders = JSON.parse(read(list)).flatMap((input) => {
    // Vite marks a generated module with a leading null byte.
    const path = input.replace("\0", "").replaceAll("\\", "/");
    return /^(?:.*\/)?node_modules\/(?:@[^/]+\/)?[^/]+/.exec(path) ?? [];
  });
  return folders.map((folder) => resolve(root, folder));
}

function describePackage(folder) {
  const manifest = JSON.parse(read(folder, "package.json"));
  const { name, version, license } = manifest;
  if (!permissive.includes(license)) {
    throw new Error(
      `${name} ${version} is bundled, but its license (${JSON.stringify(license) ?? "none"}) is not known to be permissive. ` +
        "Remove the package, or review its license and add that to scripts/list-licenses.mjs.",
    );
  }
  const places = [inNode.includes(folder) && "Node code", inDashboard.includes(folder) && "dashboard"];
  return { name, version, license, place: places.filter(Boolean).join(", "), notice: noticeOf(folder, manifest) };
}

function noticeOf(folder, { name, license, author }) {
  const files = readdirSync(folder).filter((file) => /^(licen[cs]e|copying|notice)/i.test(file));
  const texts = files.toSorted().map((file) => read(folder, file).replace(/^\s*\n/, "").trimEnd());
  if (texts.length > 0) return texts.map((text) => `~~~text\n${text}\n~~~`).join("\n\n");
  if (license !== "MIT" || !author) throw new Error(`${name} is bundled, but has no license file to include.`);
  const holder = author.name ?? author.replace(/ [<(].*/, "");
  return `Copyright (c) ${holder}. The package has no license file. It declares the MIT license, whose terms are reproduced on this page.`;
}
