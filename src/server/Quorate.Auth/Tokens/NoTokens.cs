using Quorate.Protocol;

namespace Quorate.Auth.Tokens;

/// <summary>The token provider for an empty --auth-token. Every login fails, and no token is valid.</summary>
internal sealed class NoTokens : ITokenProvider
{
    public string NewPrefix() => throw EtcdErrors.AuthenticationFailed;

    public string Assign(string user, string prefix, ulong index, ulong revision) => throw EtcdErrors.AuthenticationFailed;

    public (string User, ulong Revision)? Resolve(string token, ulong currentRevision) => null;

    public ulong IndexOf(string token) => 0;

    public void Forget(string user)
    {
    }

    public void ForgetAll()
    {
    }
}
