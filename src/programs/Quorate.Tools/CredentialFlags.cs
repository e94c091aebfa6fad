using Quorate.CommandLine;

namespace Quorate.Tools;

/// <summary>The flags for TLS and the user. A command that calls two clusters has them twice.</summary>
internal sealed record CredentialFlags(Flag<string> Profile, Flag<string> Cert, Flag<string> Key, Flag<string> CaCert,
    Flag<bool> InsecureTransport, Flag<string> User, Flag<string> Password);
