namespace Quorate.Client;

/// <summary>The result of an operation in a transaction.</summary>
/// <param name="Pairs">The pairs that were read. For a put or a deletion, the previous pairs if they were requested.</param>
/// <param name="Count">The number of pairs in the range or of deleted pairs; 1 for a put.</param>
/// <param name="Inner">The result of a nested transaction; null for other operations.</param>
public sealed record OperationResult(IReadOnlyList<EtcdPair> Pairs, long Count, TransactionResult? Inner = null);
