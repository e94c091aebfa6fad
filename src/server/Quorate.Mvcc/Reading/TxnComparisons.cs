using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Indexing;
using Quorate.Protocol;
using CompareResult = Quorate.Protocol.Compare.Types.CompareResult;
using CompareTarget = Quorate.Protocol.Compare.Types.CompareTarget;

namespace Quorate.Mvcc.Reading;

/// <summary>
/// The comparisons of transactions (spec 02 §5). A comparison is true if it is true for each existing key in its range.
/// </summary>
internal static class TxnComparisons
{
    /// <summary>Returns the entries of the index that a comparison covers at a revision, and some deleted ones.</summary>
    public static IEnumerable<FoundKey> KeysOf(Compare compare, KeyIndexView index, long at)
    {
        if (compare.RangeEnd.IsEmpty)
        {
            return index.Find(compare.Key.Span) is { } key ? [key] : [];
        }

        return index.Range(compare.Key.ToByteArray(), compare.RangeEnd.Span is [0] ? null : compare.RangeEnd.ToByteArray(), at);
    }

    /// <summary>
    /// The result of a comparison whose range has no key. Every comparison of a value is false then, even "not equal". The
    /// version, the revisions and the lease count as 0.
    /// </summary>
    public static bool HoldsWithoutKey(Compare compare) => compare.Target != CompareTarget.Value && Holds(compare, default);

    public static bool Holds(Compare compare, RowParts row)
    {
        bool isGiven(Compare.TargetUnionOneofCase member) => compare.TargetUnionCase == member;
        int order = compare.Target switch
        {
            CompareTarget.Version => row.Version.CompareTo(isGiven(Compare.TargetUnionOneofCase.Version) ? compare.Version : 0),
            CompareTarget.Create =>
                row.Created.CompareTo(isGiven(Compare.TargetUnionOneofCase.CreateRevision) ? compare.CreateRevision : 0),
            CompareTarget.Mod =>
                row.Modified.CompareTo(isGiven(Compare.TargetUnionOneofCase.ModRevision) ? compare.ModRevision : 0),
            CompareTarget.Value =>
                row.Value.SequenceCompareTo(isGiven(Compare.TargetUnionOneofCase.Value) ? compare.Value.Span : default),
            CompareTarget.Lease => row.Lease.CompareTo(isGiven(Compare.TargetUnionOneofCase.Lease) ? compare.Lease : 0),
            _ => 0,
        };
        return compare.Result switch
        {
            CompareResult.Equal => order == 0,
            CompareResult.Greater => order > 0,
            CompareResult.Less => order < 0,
            CompareResult.NotEqual => order != 0,
            _ => true,
        };
    }
}
