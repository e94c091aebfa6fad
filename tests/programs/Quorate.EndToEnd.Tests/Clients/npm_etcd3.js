// Exercises the npm package etcd3 and prints results that must be the same for every server. Arguments: HOST PORT.
'use strict';
const { Etcd3, EtcdLockFailedError } = require('etcd3');

const hosts = `http://${process.argv[2]}:${process.argv[3]}`;
const client = new Etcd3({ hosts, dialTimeout: 5000 });
const tell = (...words) => console.log(...words.map((word) => JSON.stringify(word)));
const refused = (call) => call().then((value) => value, (error) => [error.constructor.name, error.message]);
const once = (source, event) => new Promise((resolve) => source.once(event, resolve));

async function keys() {
  await client.put('a').value('1');
  await client.put('b').value('2');
  tell(await client.get('a').string(), await client.get('nothing'), await client.getAll().prefix('').strings());
  tell(await client.getAll().prefix('a').keys(), await client.getAll().sort('Key', 'Descend').limit(1).strings());
  const branch = await client.if('a', 'Value', '==', '1').and('b', 'Version', '>', 0)
    .then(client.put('a').value('x'), client.get('a')).else(client.get('a')).commit();
  tell(branch.succeeded, branch.responses.length);
  await client.stm({ retries: 3 }).transact(async (txn) => txn.put('sum').value((await txn.get('a')) + (await txn.get('b'))));
  tell(await client.get('sum').string(), (await client.delete().key('sum').exec()).deleted);
  const space = client.namespace('space/');
  await space.put('k').value('v');
  tell(await space.get('k').string(), await client.get('space/k').string(), await space.getAll().keys());
}

async function watches() {
  const watcher = await client.watch().prefix('w').create();
  const seen = [];
  const all = new Promise((resolve) => watcher.on('data', (answer) => {
    seen.push(...answer.events.map((event) => [event.type, event.kv.key.toString(), event.kv.value.toString()]));
    if (seen.length === 3) resolve();
  }));
  await client.put('w1').value('1');
  await client.put('w2').value('2');
  await client.delete().key('w1');
  await all;
  tell(seen);
  await watcher.cancel();
  const late = await client.watch().key('w2').startRevision('1').create();
  tell((await once(late, 'put')).value.toString());
  await late.cancel();
}

async function leasesLocksElections() {
  const lease = client.lease(20);
  await lease.put('leased').value('1');
  await lease.keepaliveOnce();
  await lease.revoke();
  tell(await client.get('leased'));
  const lock = await client.lock('lock').ttl(10).acquire();
  tell(await client.lock('lock').ttl(10).acquire().catch((error) => error instanceof EtcdLockFailedError));
  await lock.release();
  tell(await client.lock('lock').do(() => 'held'));
  const election = client.election('post', 10);
  const campaign = election.campaign('me');
  await once(campaign, 'elected');
  tell(await election.leader());
  await campaign.proclaim('still me');
  tell(await election.leader());
  await campaign.resign();
  tell((await election.leader()) ?? 'nobody');
}

async function users() {
  const root = client.user('root');
  await root.create('secret');
  const role = client.role('reader');
  await role.create();
  await role.grant({ permission: 'Read', range: client.range({ prefix: 'a' }) });
  tell((await role.permissions()).map((one) => [one.permission, one.range.start.toString()]));
  await client.role('root').create();
  await root.addRole('root');
  await client.user('ann').create('pass');
  await client.user('ann').addRole('reader');
  await client.auth.authEnable();
  const ann = new Etcd3({ hosts, auth: { username: 'ann', password: 'pass' } });
  tell(await ann.get('a').string(), await refused(() => ann.put('a').value('2')), await refused(() => ann.get('b').string()));
  const boss = new Etcd3({ hosts, auth: { username: 'root', password: 'secret' } });
  tell(await refused(() => client.get('a').string()), (await boss.getUsers()).map((user) => user.name));
  await boss.auth.authDisable();
  await client.user('ann').delete();
  tell((await client.getRoles()).map((one) => one.name), (await client.getUsers()).map((user) => user.name));
  ann.close();
  boss.close();
}

keys().then(watches).then(leasesLocksElections).then(users).then(() => client.close(), (error) => {
  console.error(error);
  process.exit(1);
});
