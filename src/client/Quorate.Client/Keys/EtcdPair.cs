using System.Text;

namespace Quorate.Client;

/// <summary>A key with its value and its revisions.</summary>
/// <param name="CreateRevision">The revision that created the key.</param>
/// <param name="ModRevision">The revision of its last change.</param>
/// <param name="Version">The number of puts since the key was created.</param>
/// <param name="Lease">The id of the lease that the key is attached to; 0 for none.</param>
public sealed record EtcdPair(ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> Value, long CreateRevision, long ModRevision,
    long Version, long Lease)
{
    /// <summary>The key, decoded as UTF-8.</summary>
    public string KeyText => Encoding.UTF8.GetString(Key.Span);

    /// <summary>The value, decoded as UTF-8.</summary>
    public string ValueText => Encoding.UTF8.GetString(Value.Span);

    /// <summary>Compares all properties. Keys and values are equal if their bytes are.</summary>
    public bool Equals(EtcdPair? other) => other is not null && CreateRevision == other.CreateRevision
        && ModRevision == other.ModRevision && Version == other.Version && Lease == other.Lease
        && Key.Span.SequenceEqual(other.Key.Span) && Value.Span.SequenceEqual(other.Value.Span);

    public override int GetHashCode()
    {
        // The key and its last revision identify a pair, so the hash does not need the value.
        var hash = new HashCode();
        hash.AddBytes(Key.Span);
        hash.Add(ModRevision);
        return hash.ToHashCode();
    }

    /// <summary>Returns text such as "greeting = hello (revision 5, version 1)". Binary data is shown in hexadecimal.</summary>
    public override string ToString() =>
        $"{Readable(Key.Span)} = {Readable(Value.Span)} (revision {ModRevision}, version {Version}"
        + $"{(Lease == 0 ? "" : $", lease {Lease:x}")})";

    private static string Readable(ReadOnlySpan<byte> bytes)
    {
        string text = Encoding.UTF8.GetString(bytes);
        return text.Any(letter => letter == '\ufffd' || (char.IsControl(letter) && !char.IsWhiteSpace(letter)))
            ? "0x" + Convert.ToHexString(bytes) : text;
    }
}
