using System.Formats.Asn1;
using System.Net;
using System.Security.Cryptography;
using System.Text;

namespace Quorate.Protocol.Transport.Tls;

/// <summary>A subject alternative name, or the base of a name constraint (RFC 5280 §4.2.1.6).</summary>
/// <param name="Kind">One of the constants of this type.</param>
/// <param name="Value">ASCII text, or the bytes of an IP address, which a constraint follows with a mask.</param>
internal sealed record GeneralName(int Kind, byte[] Value)
{
    /// <summary>Any kind that Go does not evaluate, such as a directory name.</summary>
    public const int Other = 0;

    public const int Email = 1;
    public const int Dns = 2;
    public const int Uri = 6;
    public const int Address = 7;

    public string Text { get; } = Encoding.ASCII.GetString(Value);

    public static GeneralName Read(AsnReader reader)
    {
        Asn1Tag tag = reader.PeekTag();
        if (tag is not { TagClass: TagClass.ContextSpecific, IsConstructed: false, TagValue: Email or Dns or Uri or Address })
        {
            reader.ReadEncodedValue();
            return new GeneralName(Other, []);
        }

        byte[] value = reader.ReadOctetString(tag);
        return tag.TagValue == Address || Ascii.IsValid(value) ? new GeneralName(tag.TagValue, value)
            : throw new CryptographicException("a name is not in ASCII");
    }

    /// <summary>Reads the extension with the subject alternative names, and leaves out those of the kind <c>Other</c>.</summary>
    public static List<GeneralName> ReadAll(byte[] extension)
    {
        List<GeneralName> names = [];
        for (AsnReader list = new AsnReader(extension, AsnEncodingRules.DER).ReadSequence(); list.HasData;)
        {
            GeneralName name = Read(list);
            if (name is { Kind: Address, Value.Length: not (4 or 16) })
            {
                throw new CryptographicException($"cannot parse IP address of length {name.Value.Length}");
            }

            if (name.Kind != Other)
            {
                names.Add(name);
            }
        }

        return names;
    }

    /// <summary>Describes a subject alternative name for an error message.</summary>
    public string Describe() => Kind switch
    {
        Email => $"email address \"{Text}\"",
        Dns => $"DNS name \"{Text}\"",
        Uri => $"URI \"{Text}\"",
        _ => $"IP address \"{new IPAddress(Value)}\"",
    };
}
