namespace Quorate.Client;

/// <summary>The result of reading a range.</summary>
/// <param name="Revision">The revision of the cluster when it answered.</param>
/// <param name="Pairs">The pairs in the requested order.</param>
/// <param name="Count">The number of pairs in the range, regardless of the limit and of revision filters.</param>
/// <param name="HasMore">Whether the range has more pairs than the limit allowed.</param>
public sealed record RangeResult(long Revision, IReadOnlyList<EtcdPair> Pairs, long Count, bool HasMore);
