using Quorate.Protocol;

namespace Quorate.Client;

/// <summary>
/// A condition of a transaction. For a range, it must be true for every key in the range. For a key that does not exist, the
/// version, revisions and lease are 0, and a comparison of the value is always false.
/// </summary>
public sealed class Condition : IEquatable<Condition>
{
    private Condition(Compare wire, KeyRange range, Comparison comparison)
    {
        Wire = wire;
        wire.Key = range.Key;
        wire.RangeEnd = range.End;
        wire.Result = (Compare.Types.CompareResult)comparison;
    }

    internal Compare Wire { get; }

    /// <summary>The key exists.</summary>
    public static Condition Exists(EtcdBytes key) => CreateRevision(key, Comparison.Greater, 0);

    /// <summary>The key does not exist.</summary>
    public static Condition IsMissing(EtcdBytes key) => CreateRevision(key, Comparison.Equal, 0);

    /// <summary>The key has not changed since this pair was read.</summary>
    public static Condition IsUnchanged(EtcdPair pair) =>
        ModRevision((EtcdBytes)pair.Key, Comparison.Equal, pair.ModRevision);

    /// <summary>Compares the version, which counts the puts since the key was created.</summary>
    public static Condition Version(KeyRange range, Comparison comparison, long version) =>
        new(new Compare { Target = Compare.Types.CompareTarget.Version, Version = version }, range, comparison);

    /// <summary>Compares the revision that created the key.</summary>
    public static Condition CreateRevision(KeyRange range, Comparison comparison, long revision) =>
        new(new Compare { Target = Compare.Types.CompareTarget.Create, CreateRevision = revision }, range, comparison);

    /// <summary>Compares the revision of the last change.</summary>
    public static Condition ModRevision(KeyRange range, Comparison comparison, long revision) =>
        new(new Compare { Target = Compare.Types.CompareTarget.Mod, ModRevision = revision }, range, comparison);

    /// <summary>Compares the value, byte by byte.</summary>
    public static Condition Value(KeyRange range, Comparison comparison, EtcdBytes value) =>
        new(new Compare { Target = Compare.Types.CompareTarget.Value, Value = value.Wire }, range, comparison);

    /// <summary>Compares the id of the lease that the key is attached to.</summary>
    public static Condition Lease(KeyRange range, Comparison comparison, long lease) =>
        new(new Compare { Target = Compare.Types.CompareTarget.Lease, Lease = lease }, range, comparison);

    /// <summary>Two conditions are equal if they make the same comparison.</summary>
    public bool Equals(Condition? other) => Wire.Equals(other?.Wire);

    public override bool Equals(object? obj) => Equals(obj as Condition);

    public override int GetHashCode() => Wire.GetHashCode();

    /// <summary>Returns text such as "Version(k) Greater 2". It omits values, which may be secret.</summary>
    public override string ToString() => $"{Wire.Target}({new KeyRange(Wire.Key, Wire.RangeEnd)}) {Wire.Result} "
        + Wire.Target switch
        {
            Compare.Types.CompareTarget.Version => $"{Wire.Version}",
            Compare.Types.CompareTarget.Create => $"{Wire.CreateRevision}",
            Compare.Types.CompareTarget.Mod => $"{Wire.ModRevision}",
            Compare.Types.CompareTarget.Lease => $"{Wire.Lease:x}",
            _ => "...",
        };
}
