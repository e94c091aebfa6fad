namespace Quorate.Diagnostics.Settings;

/// <summary>A malformed command line. The program prints the message to standard error and exits with code 2.</summary>
internal sealed class FlagException(string message) : Exception(message);
