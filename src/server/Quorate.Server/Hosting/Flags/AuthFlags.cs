using Quorate.Protocol.GoSyntax;

namespace Quorate.Server.Hosting.Flags;

/// <summary>The flags for auth tokens and passwords.</summary>
internal sealed class AuthFlags(FlagReader flags)
{
    public const int MinBcryptCost = 4;
    public const int MaxBcryptCost = 31;

    public Flag<string> Token { get; } = flags.Text("auth-token", "simple",
        "Type of auth tokens: 'simple', or 'jwt,pub-key=...,priv-key=...,sign-method=...,ttl=...'.");

    public Flag<long> BcryptCost { get; } = flags.Unsigned("bcrypt-cost", "10",
        "Cost factor of bcrypt for hashing passwords, from 4 to 31.");

    public Flag<long> TokenTtl { get; } = flags.Unsigned("auth-token-ttl", "300", IntegerFlagUnit.Seconds,
        "Time after which an unused 'simple' token expires, in seconds.");

    public bool HasValidBcryptCost => BcryptCost.Value is >= MinBcryptCost and <= MaxBcryptCost;
}
