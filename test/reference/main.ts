// npm run reference: writes the generated pages of docs.

import { writeFileSync } from "node:fs";
import { folder, pages } from "./pages.ts";

for (const [name, make] of Object.entries(pages)) {
  writeFileSync(new URL(name, folder), await make());
  console.log(`docs/${name}`);
}
