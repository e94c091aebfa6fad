using System.Security.Cryptography.X509Certificates;
using static Quorate.EndToEnd.Tests.Certificates.Extensions;

namespace Quorate.EndToEnd.Tests.Certificates;

/// <summary>
/// A small random PKI: CAs that share names, certify each other several times, and carry random restrictions. The seed decides
/// everything but the keys and serial numbers. The names of the CAs contain it, so that one CA file can serve many seeds.
/// </summary>
internal sealed class RandomChain
{
    private static readonly string[] s_names =
    [
        "DNS:a.test", "DNS:b.a.test", "DNS:*.a.test", "DNS:C.B.a.test", "DNS:ba.test", "DNS:test", "IP:10.0.0.1", "IP:11.0.0.1",
        "IP:fd00::1", "email:jane@a.test", "email:joe@b.a.test", "URI:spiffe://a.test/x", "URI:https://b.a.test:1",
    ];

    private static readonly string[] s_constraints =
    [
        "DNS:a.test", "DNS:.a.test", "DNS:b.a.test", "DNS:.b.a.test", "DNS:c.b.a.test", "DNS:test", "IP:10.0.0.0/255.0.0.0",
        "IP:fd00::/ff00::", "email:a.test", "email:.a.test", "email:jane@a.test", "URI:a.test", "URI:.a.test",
    ];

    private static readonly string[] s_policies = ["1.2.3.1", "1.2.3.2", AnyPolicy];

    private readonly Random _random;

    // Each seed stresses one group of rules, because hardly any chain would pass all groups at once.
    private readonly int _theme;

    public RandomChain(int seed)
    {
        _random = new Random(seed);
        _theme = seed % 3;
        Issuer[] cas = [.. Enumerable.Range(0, _random.Next(1, 5)).Select(_ => Issuer.Root($"{seed}-{_random.Next(3)}"))];
        List<Issuer> sent = [];
        Trusted.Add(Certify(cas[0], cas[0]));
        for (int level = 1; level < cas.Length; level++)
        {
            sent.Add(Certify(cas[level], cas[level - 1]));
        }

        for (int extras = _random.Next(4); extras > 0; extras--)
        {
            (Chance(20) ? Trusted : sent).Add(Certify(Pick(cas), Pick(cas)));
        }

        Issuer leaf = cas[^1].Sign(Pick("jane.doe", $"{seed}-0"), [.. Restrictions(isLeaf: true)]);
        Sent = [leaf, .. sent.Where(_ => Chance(95)).OrderBy(_ => _random.Next())];
    }

    public List<Issuer> Trusted { get; } = [];

    public IReadOnlyList<Issuer> Sent { get; }

    private Issuer Certify(Issuer subject, Issuer issuer) =>
        subject.Reissue(issuer, Chance(7) ? (-10, -1) : (-10, 10), [.. Restrictions(isLeaf: false)]);

    private IEnumerable<X509Extension> Restrictions(bool isLeaf)
    {
        X509Extension?[] themed = _theme switch
        {
            0 =>
            [
                Maybe(25, Usages(Some(ForServers, ForClients, ForCode, ForAll))), Maybe(3, Critical(Unknown)),
                Maybe(15, KeyUsage(Pick(X509KeyUsageFlags.KeyCertSign, X509KeyUsageFlags.DigitalSignature))),
            ],
            1 =>
            [
                Maybe(isLeaf ? 90 : 20, Names(Some(s_names))),
                Maybe(70, Pick(Permit(Some(s_constraints)), Exclude(Some(s_constraints)))),
            ],
            _ =>
            [
                Maybe(85, Policies(Some(s_policies))), Maybe(25, InhibitAnyPolicy(_random.Next(2))),
                Maybe(60, RequirePolicy(_random.Next(3), Pick<int?>(null, 0, 1))),
                Maybe(30, MapPolicy(Pick(s_policies[..2]), Pick(s_policies[..2]))),
            ],
        };
        X509Extension basic = _theme == 0 ? Pick(Ca, Ca, Ca, Ca, Ca, Issuer.Authority(0), Issuer.Authority(1), NoCa) : Ca;
        return themed.Concat([basic, Maybe(50, KeyId(_random.Next(2))), Maybe(50, IssuerKeyId(_random.Next(2)))])
            .OfType<X509Extension>();
    }

    private bool Chance(int percent) => _random.Next(100) < percent;

    private X509Extension? Maybe(int percent, X509Extension extension) => Chance(percent) ? extension : null;

    private T Pick<T>(params T[] choices) => choices[_random.Next(choices.Length)];

    private string[] Some(params string[] choices) => [.. new[] { Pick(choices), Pick(choices) }.Distinct()];
}
