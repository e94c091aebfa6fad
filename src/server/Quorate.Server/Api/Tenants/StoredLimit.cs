using System.Buffers;
using System.Globalization;
using System.Text;
using Google.Protobuf;
using Quorate.Auth;
using Quorate.Replication.Applying;
using Kind = Quorate.Protocol.Tenants.Limit.Types.Kind;

namespace Quorate.Server.Api.Tenants;

/// <summary>
/// How a limit is stored: as the name of a role without permissions, such as "quorate-limit:bytes=1000000:/team-a/". This way
/// every member replicates it, even one that runs Go etcd, snapshots contain it, only root can change it, and it never shows up
/// among the keys.
/// </summary>
/// <param name="Subject">A prefix of keys or the name of a user, depending on the kind.</param>
internal sealed record StoredLimit(Kind Kind, ByteString Subject, long Max)
{
    private const string Marker = MemoryQuota.LimitMarker;

    /// <summary>
    /// The name of each kind of limit as it appears in a role's name, indexed by the kind's number in the protobuf enum.
    /// </summary>
    private static readonly string[] s_kinds =
        ["", "writes-per-second", "watchers", "leases", "bytes", "keys", "read-bytes-per-second"];

    public string Name => $"{Marker}{KindName}={Max.ToString(CultureInfo.InvariantCulture)}:{SubjectText}";

    public string KindName => s_kinds[(int)Kind];

    public bool IsOfPrefix => Kind is Kind.Bytes or Kind.Keys;

    /// <summary>The subject as the name of a user.</summary>
    public string User => ForeignText.Decode(Subject.Span);

    /// <summary>
    /// The user or prefix as one printable word. Spaces, quotes, percent signs, control characters and bytes that are not UTF-8
    /// are escaped as in URLs, such as %20.
    /// </summary>
    public string SubjectText
    {
        get
        {
            var text = new StringBuilder();
            for (ReadOnlySpan<byte> rest = Subject.Span; !rest.IsEmpty;)
            {
                bool isPlain = Rune.DecodeFromUtf8(rest, out Rune letter, out int length) == OperationStatus.Done
                    && letter.Value is not (' ' or '"' or '%') && !Rune.IsControl(letter) && !ForeignText.IsIn(letter.ToString());
                text.Append(isPlain ? letter.ToString() : "%" + Convert.ToHexString(rest[..1]));
                rest = rest[(isPlain ? length : 1)..];
            }

            return text.ToString();
        }
    }

    /// <summary>Returns the limit that a role stands for; null for an ordinary role.</summary>
    public static StoredLimit? Parse(string name)
    {
        if (!name.StartsWith(Marker, StringComparison.Ordinal)
            || name[Marker.Length..].Split(':', 2) is not [string setting, { Length: > 0 } subject]
            || setting.Split('=') is not [string kindName, string number]
            || Array.IndexOf(s_kinds, kindName) is not (> 0 and int kind)
            || !long.TryParse(number, NumberStyles.None, CultureInfo.InvariantCulture, out long max))
        {
            return null;
        }

        return new StoredLimit((Kind)kind, Unescape(ForeignText.Encode(subject).ToByteArray()), max);
    }

    /// <summary>Whether both limit the same kind of use by the same user or prefix, whatever their maximums.</summary>
    public bool IsSameLimit(StoredLimit other) => Kind == other.Kind && Subject == other.Subject;

    private static ByteString Unescape(byte[] text)
    {
        int length = 0;
        for (int index = 0; index < text.Length; index++)
        {
            byte next = text[index];
            if (next == '%' && index + 2 < text.Length && Uri.IsHexDigit((char)text[index + 1])
                && Uri.IsHexDigit((char)text[index + 2]))
            {
                next = (byte)((Uri.FromHex((char)text[index + 1]) << 4) | Uri.FromHex((char)text[index + 2]));
                index += 2;
            }

            text[length++] = next;
        }

        return ByteString.CopyFrom(text, 0, length);
    }
}
