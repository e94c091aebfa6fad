namespace Quorate.Auth;

/// <summary>Settings of authentication.</summary>
/// <param name="Token">The type of tokens: "simple", "jwt,…" with its options, or empty for none (spec 03 §6.5).</param>
/// <param name="SimpleTokenTtl">How long an unused simple token stays valid.</param>
/// <param name="BcryptCost">The cost of new password hashes, from 4 to 31. Each step doubles the time.</param>
internal sealed record AuthOptions(string Token, TimeSpan SimpleTokenTtl, int BcryptCost)
{
    /// <summary>
    /// A function that returns how many bytes of memory all simple tokens together may take; null for no limit.
    /// </summary>
    internal Func<long>? MaxTokenBytes { get; init; }
}
