namespace Quorate.Storage.Bolt;

/// <summary>The location of a page, by which a later transaction can find it again.</summary>
/// <param name="Bucket">The bucket's name.</param>
/// <param name="Key">The first key in the page or below it.</param>
/// <param name="Page">The page's id.</param>
internal readonly record struct PageLocation(byte[] Bucket, byte[] Key, ulong Page);
