// Uses the console as a person does: node console.mjs URL ETCD ETCDCTL "SCENARIO [ARGUMENT...]"...
// A fault ends it with an error.
import * as access from './consoleAccess.mjs';
import { finish } from './consoleBrowser.mjs';
import * as keys from './consoleKeys.mjs';
import * as members from './consoleMembers.mjs';
import * as pages from './consolePages.mjs';

const scenarios = { ...access, ...keys, ...members, ...pages };
for (const [name, ...rest] of process.argv.slice(5).map((words) => words.split(' '))) {
  await finish(name, () => scenarios[name](...rest));
}

process.exit();
