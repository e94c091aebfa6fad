namespace Quorate.Storage.Bolt;

/// <summary>The location of a page, by which a later transaction can find it again.</summary>
/// <param name="Bucket">The bucket's name.</param>
/// <param name="Key">
/// The key under which the parent branch lists the page, or the page's first key. It may be empty for a root.
/// </param>
/// <param name="Page">The page's id.</param>
internal readonly record struct PageLocation(byte[] Bucket, byte[] Key, ulong Page);
