// Builds the page into dist/dashboard, which keeps its assets only gzipped. There is only one script, because a
// page cannot load further chunks after its master has died.

import react from "@vitejs/plugin-react";
import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { gzipSync } from "node:zlib";
import { defineConfig, normalizePath, type Plugin } from "vite";

const root = fileURLToPath(new URL(".", import.meta.url));
const outDir = fileURLToPath(new URL("../dist/dashboard", import.meta.url));
const shared = normalizePath(fileURLToPath(new URL("../src/", import.meta.url)));
const visibleJsx = fileURLToPath(new URL("src/ui/visible-jsx.ts", import.meta.url));

function packed(): Plugin {
  return {
    name: "packed",
    writeBundle() {
      const folder = join(outDir, "assets");
      for (const name of readdirSync(folder)) {
        const file = join(folder, name);
        writeFileSync(`${file}.gz`, gzipSync(readFileSync(file), { level: 9 }));
        rmSync(file);
      }
    },
  };
}

/** Records the bundled modules and assets for scripts/list-licenses.mjs. */
function recordInputs(): Plugin {
  return {
    name: "record-inputs",
    writeBundle(_options, bundle) {
      const inputs = Object.values(bundle).flatMap((output) =>
        output.type === "chunk"
          ? output.moduleIds
          : output.originalFileNames.map((name) => resolve(root, name)),
      );
      writeFileSync(join(outDir, "../vite-inputs.json"), JSON.stringify(inputs));
    },
  };
}

// A shell may have another NODE_ENV, which would give the page the slow runtime for development.
process.env["NODE_ENV"] = "production";

export default defineConfig({
  root,
  plugins: [react({ jsxImportSource: "visible" }), packed(), recordInputs()],
  resolve: { alias: { "visible/jsx-runtime": visibleJsx } },
  build: {
    // In kB. This is about the 250 kB of gzipped script that the page may have.
    chunkSizeWarningLimit: 780,
    rolldownOptions: {
      // The client loads some of its modules lazily, for the sake of short commands.
      output: { codeSplitting: false },
      // Otherwise an unused module stays in the page if it builds a table with a call or a spread.
      treeshake: { moduleSideEffects: (id) => (id.startsWith(shared) ? false : undefined) },
    },
    outDir,
    emptyOutDir: true,
    target: "es2023",
    assetsInlineLimit: 0,
    modulePreload: { polyfill: false },
    reportCompressedSize: false,
  },
  logLevel: "warn",
});
