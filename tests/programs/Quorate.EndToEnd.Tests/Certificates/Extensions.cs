using System.Formats.Asn1;
using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;

namespace Quorate.EndToEnd.Tests.Certificates;

/// <summary>Encodes certificate extensions, also invalid ones. Names are written as for OpenSSL: "DNS:a.test".</summary>
internal static class Extensions
{
    public const string ForServers = "1.3.6.1.5.5.7.3.1";
    public const string ForClients = "1.3.6.1.5.5.7.3.2";
    public const string ForCode = "1.3.6.1.5.5.7.3.3";
    public const string ForAll = "2.5.29.37.0";
    public const string AnyPolicy = "2.5.29.32.0";

    public static X509Extension Ca { get; } = Issuer.Authority();

    public static X509Extension NoCa { get; } = new X509BasicConstraintsExtension(false, false, 0, critical: true);

    public static X509Extension Unknown { get; } = new("1.2.3.4", [5, 0], critical: false);

    public static X509Extension Critical(X509Extension extension, bool isCritical = true) => new(extension, isCritical);

    public static X509Extension Usages(params string[] usages) =>
        new X509EnhancedKeyUsageExtension([.. usages.Select(usage => new Oid(usage))], critical: false);

    public static X509Extension KeyUsage(X509KeyUsageFlags usages) => new X509KeyUsageExtension(usages, critical: true);

    public static X509Extension KeyId(int id) => new X509SubjectKeyIdentifierExtension([(byte)id], critical: false);

    public static X509Extension IssuerKeyId(int id) =>
        X509AuthorityKeyIdentifierExtension.CreateFromSubjectKeyIdentifier([(byte)id]);

    public static X509Extension Names(params string[] names) =>
        Critical(Sequence("2.5.29.17", writer => Array.ForEach(names, name => WriteName(writer, name))), isCritical: false);

    /// <param name="names">An IP range is written as "IP:10.0.0.0/255.0.0.0".</param>
    public static X509Extension Permit(params string[] names) => Subtrees(0, names);

    public static X509Extension Exclude(params string[] names) => Subtrees(1, names);

    public static X509Extension Policies(params string[] policies) =>
        Sequence("2.5.29.32", writer => Array.ForEach(policies, policy => WriteIds(writer, policy)));

    public static X509Extension MapPolicy(string from, string to) => Sequence("2.5.29.33", writer => WriteIds(writer, from, to));

    public static X509Extension RequirePolicy(int after = 0, int? inhibitMappingAfter = null) => Sequence("2.5.29.36", writer =>
    {
        writer.WriteInteger(after, Tag(0));
        if (inhibitMappingAfter is { } count)
        {
            writer.WriteInteger(count, Tag(1));
        }
    });

    public static X509Extension InhibitAnyPolicy(int after = 0) => new("2.5.29.54", [2, 1, (byte)after], critical: true);

    private static Asn1Tag Tag(int number) => new(TagClass.ContextSpecific, number);

    private static X509Extension Subtrees(int number, string[] names) => Sequence("2.5.29.30", writer =>
    {
        using AsnWriter.Scope list = writer.PushSequence(Tag(number));
        foreach (string name in names)
        {
            using AsnWriter.Scope subtree = writer.PushSequence();
            WriteName(writer, name);
        }
    });

    private static X509Extension Sequence(string id, Action<AsnWriter> write)
    {
        var writer = new AsnWriter(AsnEncodingRules.DER);
        using (writer.PushSequence())
        {
            write(writer);
        }

        return new X509Extension(id, writer.Encode(), critical: true);
    }

    private static void WriteIds(AsnWriter writer, params string[] ids)
    {
        using AsnWriter.Scope list = writer.PushSequence();
        Array.ForEach(ids, id => writer.WriteObjectIdentifier(id));
    }

    private static void WriteName(AsnWriter writer, string name)
    {
        switch (name.Split(':', 2))
        {
            case ["IP", var value]:
                writer.WriteOctetString([.. value.Split('/').SelectMany(ip => IPAddress.Parse(ip).GetAddressBytes())], Tag(7));
                break;
            case ["dirName", var value]:
                using (writer.PushSequence(Tag(4)))
                {
                    writer.WriteEncodedValue(new X500DistinguishedName(value).RawData);
                }

                break;
            case [var kind, var value]:
                writer.WriteOctetString(Encoding.UTF8.GetBytes(value), Tag(kind switch { "email" => 1, "DNS" => 2, _ => 6 }));
                break;
        }
    }
}
