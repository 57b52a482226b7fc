// VitePress requires this path. The code is outside this hidden folder, where test/tidy checks it.
export { config as default } from "../site.config.ts";
