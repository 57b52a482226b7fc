// Loads Fastify, which the package contains as a bundle (scripts/bundle-commonjs.mjs). As a dependency, it would bring
// in a logger, schema compilers and testing tools that a master does not use.

import { createRequire } from "node:module";
import type * as Fastify from "fastify";

const name = import.meta.url.endsWith(".ts") ? "fastify" : "../../commonjs/fastify.cjs";

export const fastify: typeof Fastify.fastify = createRequire(import.meta.url)(name);
