using System.Globalization;
using Quorate.CommandLine;

namespace Quorate.Etcdctl.Commands;

/// <summary>
/// Reads the ID in the comparison lease("key") = "ID" of a transaction. Users copy it from "lease grant", which prints 16
/// hexadecimal digits, or from JSON output, which has decimal numbers. Reading it in the wrong base would silently run the wrong
/// branch of the transaction, so a text that could have come from either source is refused.
/// </summary>
internal static class TxnLeaseIdParser
{
    /// <summary>
    /// Parses a lease ID as decimal if possible, and else as hexadecimal with an optional 0x. Returns null if it is neither.
    /// </summary>
    /// <exception cref="CommandException">The text could mean two different IDs.</exception>
    public static long? Parse(string text)
    {
        if (IsAmbiguous(text, out long asDecimal, out long asHex))
        {
            throw new CommandException(ExitCodes.InvalidInput, $"the lease ID \"{text}\" could be hexadecimal or decimal. "
                + $"Write \"{text.Insert(asHex < 0 ? 1 : 0, "0x")}\" for the hexadecimal ID that `lease grant` prints, "
                + $"or \"{SpellDecimal(asDecimal)}\" for the decimal number");
        }

        if (GoText.TryInt64(text, out long id, out _))
        {
            return id;
        }

        string hex = text switch
        {
            ['0', 'x' or 'X', not ('-' or '+'), ..] => text[2..],
            ['-', '0', 'x' or 'X', ..] => "-" + text[3..],
            _ => text,
        };
        return GoText.TryHexInt64(hex, out id, out _) ? id : null;
    }

    /// <summary>Whether a decimal number is also, character for character, what the tools print for another ID.</summary>
    private static bool IsAmbiguous(string text, out long asDecimal, out long asHex)
    {
        asHex = 0;
        return GoText.TryInt64(text, out asDecimal, out _) && GoText.TryHexInt64(text, out asHex, out _)
            && asHex != asDecimal && GoText.LeaseId(asHex) == text;
    }

    /// <summary>
    /// Spells an ID so that it can only be read as decimal: with a plus sign or, if it is negative, padded to 17 digits. The
    /// hexadecimal IDs that the tools print never have a plus sign or that many digits.
    /// </summary>
    private static string SpellDecimal(long id) => id < 0 ? id.ToString("D17", CultureInfo.InvariantCulture) : $"+{id}";
}
