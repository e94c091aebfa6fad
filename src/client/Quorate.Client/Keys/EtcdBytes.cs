using System.Text;
using Google.Protobuf;

namespace Quorate.Client;

/// <summary>The bytes of a key or a value. Strings are converted to UTF-8.</summary>
public readonly struct EtcdBytes : IEquatable<EtcdBytes>, IComparable<EtcdBytes>
{
    private readonly ByteString? _bytes;

    private EtcdBytes(ByteString bytes) => _bytes = bytes;

    /// <summary>The bytes, without a copy.</summary>
    public ReadOnlyMemory<byte> Memory => Wire.Memory;

    internal ByteString Wire => _bytes ?? ByteString.Empty;

    public static implicit operator EtcdBytes(string text) => FromString(text);

    public static implicit operator EtcdBytes(byte[] bytes) => FromMemory(bytes);

    public static implicit operator EtcdBytes(ReadOnlyMemory<byte> bytes) => FromMemory(bytes);

    public static implicit operator EtcdBytes(ReadOnlySpan<byte> bytes) => new(ByteString.CopyFrom(bytes));

    public static bool operator ==(EtcdBytes left, EtcdBytes right) => left.Equals(right);

    public static bool operator !=(EtcdBytes left, EtcdBytes right) => !left.Equals(right);

    public static bool operator <(EtcdBytes left, EtcdBytes right) => left.CompareTo(right) < 0;

    public static bool operator >(EtcdBytes left, EtcdBytes right) => left.CompareTo(right) > 0;

    public static bool operator <=(EtcdBytes left, EtcdBytes right) => left.CompareTo(right) <= 0;

    public static bool operator >=(EtcdBytes left, EtcdBytes right) => left.CompareTo(right) >= 0;

    /// <summary>Converts text to UTF-8.</summary>
    public static EtcdBytes FromString(string text) => new(ByteString.CopyFrom(text, Encoding.UTF8));

    /// <summary>Copies the bytes.</summary>
    public static EtcdBytes FromMemory(ReadOnlyMemory<byte> bytes) => new(ByteString.CopyFrom(bytes.Span));

    public bool Equals(EtcdBytes other) => Wire.Equals(other.Wire);

    /// <summary>Compares byte by byte, which is the order of keys in etcd.</summary>
    public int CompareTo(EtcdBytes other) => Wire.Span.SequenceCompareTo(other.Wire.Span);

    public override bool Equals(object? obj) => obj is EtcdBytes other && Equals(other);

    public override int GetHashCode() => Wire.GetHashCode();

    /// <summary>Decodes the bytes as UTF-8.</summary>
    public override string ToString() => Wire.ToStringUtf8();

    internal static EtcdBytes Of(ByteString bytes) => new(bytes);
}
