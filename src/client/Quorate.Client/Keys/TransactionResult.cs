namespace Quorate.Client;

/// <summary>The result of a transaction.</summary>
/// <param name="Succeeded">
/// Whether all conditions were true, so that the <see cref="EtcdTransaction.ThenSteps"/> were done. Otherwise the
/// <see cref="EtcdTransaction.ElseSteps"/> were done.
/// </param>
/// <param name="Revision">The revision of the cluster after the transaction.</param>
/// <param name="Results">One result for each operation that was done.</param>
public sealed record TransactionResult(bool Succeeded, long Revision, IReadOnlyList<OperationResult> Results);
