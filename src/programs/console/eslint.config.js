export default [
  {
    files: ['**/*.js'],
    rules: {
      'no-unused-vars': 'error',
      'no-var': 'error',
      'prefer-const': 'error',
      eqeqeq: 'error',
      'no-implied-eval': 'error',
      'no-eval': 'error',
      'no-restricted-properties': [
        'error',
        { property: 'innerHTML', message: 'Stored data is only ever text: make elements with h().' },
        { property: 'outerHTML', message: 'Stored data is only ever text: make elements with h().' },
        { property: 'insertAdjacentHTML', message: 'Stored data is only ever text: make elements with h().' },
      ],
    },
  },
];
