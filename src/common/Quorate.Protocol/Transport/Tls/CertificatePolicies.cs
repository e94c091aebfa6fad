using System.Formats.Asn1;
using System.Security.Cryptography;

namespace Quorate.Protocol.Transport.Tls;

/// <summary>
/// The policy extensions of a certificate. Any policy is acceptable here, so they matter only if a CA requires that some policy
/// holds for the whole path (RFC 5280 §6.1). So of that section's valid_policy_tree, only the deepest level is kept: the set of
/// policies that are valid so far.
/// </summary>
internal sealed class CertificatePolicies
{
    private const string Any = "2.5.29.32.0";

    private readonly HashSet<string> _asserted = [];
    private readonly List<(string From, string To)> _mappings = [];
    private int _requireExplicit = int.MaxValue;
    private int _inhibitMapping = int.MaxValue;
    private int _inhibitAny = int.MaxValue;

    /// <param name="path">The certificates below the trust anchor, from the top down to the leaf.</param>
    public static bool AreValid(IReadOnlyList<(CertificatePolicies Policies, bool IsSelfIssued)> path)
    {
        HashSet<string> valid = [Any];
        int untilRequired = int.MaxValue, untilNoMapping = int.MaxValue, untilNoAny = int.MaxValue;
        for (int index = 0; index < path.Count; index++)
        {
            CertificatePolicies each = path[index].Policies;
            bool isLeaf = index == path.Count - 1;
            int step = path[index].IsSelfIssued && !isLeaf ? 0 : 1;
            valid = each.Narrow(valid, allowsAny: untilNoAny > 0 || step == 0);
            if (!isLeaf && !each.TryMap(valid, allowsMapping: untilNoMapping > 0))
            {
                return false;
            }

            untilRequired = Math.Min(untilRequired - step, each._requireExplicit);
            untilNoMapping = Math.Min(untilNoMapping - step, each._inhibitMapping);
            untilNoAny = Math.Min(untilNoAny - step, each._inhibitAny);
        }

        return untilRequired > 0 || valid.Count > 0;
    }

    /// <summary>Reads an extension. Returns false if it is not about policies.</summary>
    public bool TryRead(string id, byte[] extension)
    {
        var reader = new AsnReader(extension, AsnEncodingRules.DER);
        switch (id)
        {
            case "2.5.29.32": // certificatePolicies
                for (AsnReader list = reader.ReadSequence(); list.HasData;)
                {
                    if (!_asserted.Add(list.ReadSequence().ReadObjectIdentifier()))
                    {
                        throw new CryptographicException("invalid certificate policies");
                    }
                }

                return true;
            case "2.5.29.33": // policyMappings
                for (AsnReader list = reader.ReadSequence(); list.HasData;)
                {
                    AsnReader pair = list.ReadSequence();
                    _mappings.Add((pair.ReadObjectIdentifier(), pair.ReadObjectIdentifier()));
                }

                return true;
            case "2.5.29.36": // policyConstraints
                AsnReader limits = reader.ReadSequence();
                _requireExplicit = ReadLimit(limits, new Asn1Tag(TagClass.ContextSpecific, 0));
                _inhibitMapping = ReadLimit(limits, new Asn1Tag(TagClass.ContextSpecific, 1));
                return true;
            case "2.5.29.54": // inhibitAnyPolicy
                _inhibitAny = ReadLimit(reader, Asn1Tag.Integer);
                return true;
            default:
                return false;
        }
    }

    private static int ReadLimit(AsnReader reader, Asn1Tag tag) =>
        reader.HasData && reader.PeekTag() == tag && reader.TryReadInt32(out int limit, tag) && limit >= 0 ? limit : int.MaxValue;

    private HashSet<string> Narrow(HashSet<string> valid, bool allowsAny) =>
    [
        .. _asserted.Where(policy => policy != Any && (valid.Contains(policy) || valid.Contains(Any))),
        .. allowsAny && _asserted.Contains(Any) ? valid : [],
    ];

    private bool TryMap(HashSet<string> valid, bool allowsMapping)
    {
        string[] mapped = [.. _mappings.Where(pair => allowsMapping && valid.Contains(pair.From)).Select(pair => pair.To)];
        valid.ExceptWith(_mappings.Select(pair => pair.From));
        valid.UnionWith(mapped);
        return !_mappings.Exists(pair => pair.From == Any || pair.To == Any);
    }
}
