using System.Security.Cryptography.X509Certificates;
using Quorate.Http.Callers;
using Quorate.Protocol.Transport.Tls;

namespace Quorate.Http.Tls;

/// <summary>
/// The certificates of an accepted handshake, whose objects do not outlive it. They are verified again as of that handshake, so
/// only a change of the CAs changes the result. It is thread-safe.
/// </summary>
/// <param name="sent">The other side's own certificate first.</param>
internal sealed class PresentedChain(IReadOnlyList<X509Certificate2> sent)
{
    private readonly byte[][] _encoded = [.. sent.Select(each => each.RawData)];
    private readonly DateTime _accepted = DateTime.UtcNow;
    private volatile Verdict? _last;

    public bool BeginsWith(X509Certificate2 certificate) => certificate.RawDataMemory.Span.SequenceEqual(_encoded[0]);

    /// <summary>Returns the standing that these CAs would have given the caller; null if they would have refused it.</summary>
    public CallerStanding? StandingWith(CallerAuthorities authorities)
    {
        if (_last is not { } last || last.Authorities != authorities)
        {
            _last = last = new Verdict(authorities, Use(chain => authorities.Verify(chain, _accepted, out _)));
        }

        return last.Standing;
    }

    public bool IsServerOf(TrustAnchors anchors) =>
        Use(chain => anchors.GetError(chain, CertificateTrust.ServerUsage, _accepted) is null);

    private T Use<T>(Func<X509Certificate2[], T> verify)
    {
        X509Certificate2[] chain = [.. _encoded.Select(X509CertificateLoader.LoadCertificate)];
        try
        {
            return verify(chain);
        }
        finally
        {
            Array.ForEach(chain, each => each.Dispose());
        }
    }

    private sealed record Verdict(CallerAuthorities Authorities, CallerStanding? Standing);
}
