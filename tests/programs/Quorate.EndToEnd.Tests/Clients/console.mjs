// Runs console scenarios in a browser, and exits with an error at the first failure. Usage: node console.mjs URL ETCD
// ETCDCTL ETCDUTL "SCENARIO [ARGUMENT...]"...
import * as access from './consoleAccess.mjs';
import { finish } from './consoleBrowser.mjs';
import * as calls from './consoleCalls.mjs';
import * as failures from './consoleFailures.mjs';
import * as frame from './consoleFrame.mjs';
import * as incidents from './consoleIncidents.mjs';
import * as keys from './consoleKeys.mjs';
import * as maintenance from './consoleMaintenance.mjs';
import * as members from './consoleMembers.mjs';
import * as moves from './consoleMoves.mjs';
import * as pages from './consolePages.mjs';
import * as reach from './consoleReach.mjs';
import * as rights from './consoleRights.mjs';
import * as roles from './consoleRoles.mjs';
import * as rules from './consoleRules.mjs';
import * as tree from './consoleTree.mjs';
import * as undo from './consoleUndo.mjs';
import * as values from './consoleValues.mjs';
import * as waysBack from './consoleWaysBack.mjs';
import { enableAuthentication } from './consoleWork.mjs';

const scenarios = {
  ...access,
  ...calls,
  ...failures,
  ...frame,
  ...incidents,
  ...keys,
  ...maintenance,
  ...members,
  ...moves,
  ...pages,
  ...reach,
  ...rights,
  ...roles,
  ...rules,
  ...tree,
  ...undo,
  ...values,
  ...waysBack,
  enableAuthentication,
};
for (const [name, ...rest] of process.argv.slice(6).map((words) => words.split(' '))) {
  const start = performance.now();
  await finish(name, () => scenarios[name](...rest));
  console.log(`${name}: ${((performance.now() - start) / 1000).toFixed(1)} s`);
}

process.exit();
