import consoleConfig from '../src/programs/console/eslint.config.js';

// No compiler checks these scripts, so ESLint looks for undefined names too. They run in Node, and pass functions to a browser.
const browserNames =
  'addEventListener document getComputedStyle innerWidth location MutationObserver sessionStorage WebSocket window';
const names = [...Object.getOwnPropertyNames(globalThis), ...browserNames.split(' ')];

export default [
  { ignores: ['**/bin/', '**/obj/'] },
  {
    files: ['**/*.js', '**/*.mjs'],
    languageOptions: { globals: Object.fromEntries(names.map((name) => [name, 'readonly'])) },
    rules: { ...consoleConfig[0].rules, 'no-undef': 'error' },
  },
  { files: ['**/*.js'], languageOptions: { sourceType: 'commonjs' } },
];
