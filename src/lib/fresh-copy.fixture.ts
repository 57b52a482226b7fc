// Loads a module again, with new state. `vi.resetModules` does nothing while Node loads the tests without Vite.

import { registerHooks } from "node:module";

let copies = 0;

/** The modules that it imports from its own folder are copied too. */
export async function freshCopy<Module>(url: string): Promise<Module> {
  const query = `?copy=${++copies}`;
  const hooks = registerHooks({
    resolve(specifier, context, next) {
      const isSibling = context.parentURL?.endsWith(query) && specifier.startsWith("./");
      return next(isSibling ? specifier + query : specifier, context);
    },
  });
  try {
    return await import(url + query);
  } finally {
    hooks.deregister();
  }
}
