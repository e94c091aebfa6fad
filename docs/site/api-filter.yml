# Omits the generated gRPC messages and the members that every type inherits.
# DocFX itself omits what is hidden from IntelliSense.
apiRules:
  - exclude:
      uidRegex: ^Quorate\.Protocol\b
  - exclude:
      uidRegex: ^System\.(Object|ValueType|Exception)$
      type: Type
