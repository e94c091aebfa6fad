# Omits the generated gRPC messages and the members that every type inherits.
apiRules:
  - exclude:
      uidRegex: ^Quorate\.Protocol\b
  - exclude:
      uidRegex: ^System\.(Object|ValueType|Exception)$
      type: Type
