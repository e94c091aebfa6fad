using System.Buffers.Text;
using System.Collections.Concurrent;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using Quorate.Auth.Errors;
using Quorate.Protocol.GoSyntax;

namespace Quorate.Auth.Tokens;

/// <summary>
/// JSON Web Tokens (RFC 7519, 7515). Each member signs and verifies them with its own key files (spec 03 §6.5).
/// </summary>
internal sealed class JwtTokens : ITokenProvider
{
    /// <summary>The cache of verified tokens is cleared each time this many have been added, which bounds its memory.</summary>
    private const int MaxVerified = 4096;

    /// <summary>
    /// A cache of the tokens whose signature was verified. A verification takes far longer than the rest of a small call.
    /// </summary>
    private readonly ConcurrentDictionary<string, Claims> _verified = new(StringComparer.Ordinal);
    private readonly TimeProvider _time;
    private readonly string _method;
    private readonly TimeSpan _ttl;
    private readonly JwtKeys _keys;
    private int _verifications;

    public JwtTokens(TimeProvider time, string options)
    {
        _time = time;
        var given = new Dictionary<string, string>();
        foreach (string option in options.Split(',').Skip(1))
        {
            string[] parts = option.Split('=', 2);
            if (parts.Length != 2 || !given.TryAdd(parts[0], parts[1]))
            {
                throw new AuthException("auth: invalid auth options");
            }
        }

        _method = given.GetValueOrDefault("sign-method", "");
        _ttl = given.TryGetValue("ttl", out string? ttl) ? ParseDuration(ttl) : TimeSpan.FromMinutes(5);
        _keys = JwtKeys.Load(_method, Read(given, "pub-key") is [_, ..] publicKey ? publicKey : null, Read(given, "priv-key"));
    }

    public string NewPrefix() => "";

    public string Assign(string user, string prefix, ulong index, ulong revision)
    {
        if (_keys.Sign is null)
        {
            throw new AuthException("auth: token signing attempted with verify-only key");
        }

        string header = Base64Url.EncodeToString(Encoding.ASCII.GetBytes($"{{\"alg\":\"{_method}\",\"typ\":\"JWT\"}}"));
        var buffer = new System.Buffers.ArrayBufferWriter<byte>();
        using (var writer = new Utf8JsonWriter(buffer))
        {
            writer.WriteStartObject();
            writer.WriteNumber("exp", (_time.GetUtcNow() + _ttl).ToUnixTimeSeconds());
            writer.WriteNumber("revision", revision);
            writer.WriteString("username", user);
            writer.WriteEndObject();
        }

        string signed = $"{header}.{Base64Url.EncodeToString(buffer.WrittenSpan)}";
        return $"{signed}.{Base64Url.EncodeToString(_keys.Sign(Encoding.ASCII.GetBytes(signed)))}";
    }

    public (string User, ulong Revision)? Resolve(string token, ulong currentRevision)
    {
        if (!_verified.TryGetValue(token, out Claims? claims) && (claims = Verify(token)) is not null)
        {
            if (Interlocked.Increment(ref _verifications) % MaxVerified == 0)
            {
                _verified.Clear();
            }

            _verified[token] = claims;
        }

        long now = _time.GetUtcNow().ToUnixTimeSeconds();
        return claims is not null && claims.Start <= now && now < claims.Expiry ? claims.Caller : null;
    }

    public ulong IndexOf(string token) => 0;

    public void Forget(string user)
    {
    }

    public void ForgetAll()
    {
    }

    /// <summary>Returns the claims of a token; null if it is malformed or its signature is wrong.</summary>
    private Claims? Verify(string token)
    {
        try
        {
            string[] parts = token.Split('.');
            if (parts.Length != 3 || !_keys.Verify(Encoding.ASCII.GetBytes($"{parts[0]}.{parts[1]}"),
                Base64Url.DecodeFromChars(parts[2])))
            {
                return null;
            }

            using JsonDocument header = JsonDocument.Parse(Base64Url.DecodeFromChars(parts[0]));
            using JsonDocument claims = JsonDocument.Parse(Base64Url.DecodeFromChars(parts[1]));
            JsonElement root = claims.RootElement;
            return header.RootElement.GetProperty("alg").GetString() != _method
                || root.GetProperty("username").GetString() is not { } user
                ? null
                : new Claims((user, (ulong)root.GetProperty("revision").GetDouble()),
                    TimeOf(root, "nbf") ?? double.MinValue, TimeOf(root, "exp") ?? double.MaxValue);
        }
        catch (Exception error) when (error is FormatException or JsonException or KeyNotFoundException
            or InvalidOperationException
            or CryptographicException)
        {
            return null;
        }
    }

    private static double? TimeOf(JsonElement claims, string name) =>
        claims.TryGetProperty(name, out JsonElement time) ? time.GetDouble() : null;

    private static byte[]? Read(Dictionary<string, string> given, string name)
    {
        if (given.GetValueOrDefault(name) is not [_, ..] path)
        {
            return null;
        }

        try
        {
            return File.ReadAllBytes(path);
        }
        catch (IOException)
        {
            throw new AuthException($"open {path}: no such file or directory");
        }
        catch (UnauthorizedAccessException)
        {
            throw new AuthException($"open {path}: {(Directory.Exists(path) ? "is a directory" : "permission denied")}");
        }
    }

    private static TimeSpan ParseDuration(string text) =>
        Durations.TryParse(text, out TimeSpan value) ? value : throw new AuthException("auth: invalid auth options");

    /// <summary>
    /// The content of a verified token. It is valid from <c>Start</c> until just before <c>Expiry</c>, both in seconds since
    /// 1970.
    /// </summary>
    private sealed record Claims((string User, ulong Revision) Caller, double Start, double Expiry);
}
